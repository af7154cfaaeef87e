import CChild
import Foundation

/// The state in which this process was started. The command must get the same, whatever the libraries did in between.
struct InheritedState: Sendable {
    /// Signals that the caller wanted to be ignored, as `nohup` and shells do for background jobs.
    let ignoredSignals: Set<Int32>
    /// Open descriptors beyond standard error. They are meant for the command.
    let descriptors: Set<Int32>

    /// Read in the first lines of the program: `SignalRelay` ignores SIGPIPE later, and so does SwiftNIO on Linux.
    static let atStart = InheritedState(ignoredSignals: Set((1..<32).filter(child_ignores)), descriptors: openDescriptors())

    /// Marks every descriptor that was opened since the start, so that a command does not inherit our connections.
    func hideLaterDescriptors() {
        for number in Self.openDescriptors().subtracting(descriptors) {
            _ = fcntl(number, F_SETFD, fcntl(number, F_GETFD) | FD_CLOEXEC)
        }
    }

    /// Beyond these, there are only inherited ones: new descriptors get the lowest free number.
    private static func openDescriptors() -> Set<Int32> { Set((3..<1024).filter { fcntl($0, F_GETFD) >= 0 }) }
}
