import CChild
import Foundation

/// Keeps the command's descendants within reach after their parents have died, as at a hang-up. Linux can make us the parent of such
/// orphans; macOS cannot.
///
/// A caller that starts us by exec may leave children of its own to us, as bash does for `redlock run … > >(tee log)`. Their orphans
/// come to us too, and must get no signal. In that case, only a child with the command's *mark* in its environment is the command's.
struct OrphanAdoption {
    private static let variable = "_REDLOCK_RUN"
    /// Nil if our caller has left us no child.
    private let mark: String?

    /// Whether every descendant of the command will be found, whenever the process table is read.
    var isComplete: Bool { mark == nil }

    /// Call this before any child is started. Returns nil if the system cannot adopt orphans.
    init?() {
        guard child_adopt_orphans() else { return nil }
        mark = child_exists() ? UUID().uuidString : nil
    }

    /// Reaps every child that has ended. At our exit they would pass to process 1, which in some containers never reaps them.
    static func reapEnded() {
        while waitpid(-1, nil, WNOHANG) > 0 {}
    }

    /// Adds the mark to the command's variables, after those of outer runs.
    func addMark(to variables: inout [String: String?]) {
        guard let mark else { return }
        variables[Self.variable] = (ProcessInfo.processInfo.environment[Self.variable] ?? "") + mark
    }

    /// The command's processes among our children. `table` must not contain the guard and the listener.
    func adopted(in table: [ProcessEntry]) -> [ProcessEntry] {
        let us = getpid()
        let children = table.filter { $0.parent == us }
        guard let mark else { return children }
        return children.filter { child in
            let environment = FileManager.default.contents(atPath: "/proc/\(child.pid)/environ") ?? Data()
            return environment.range(of: Data(mark.utf8)) != nil
        }
    }
}
