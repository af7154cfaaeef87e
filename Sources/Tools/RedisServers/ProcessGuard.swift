import Foundation
import Synchronization

/// A watchdog that kills the registered children of this process and deletes its temporary files when it ends.
///
/// The watchdog is a shell in a session of its own. It reads from a pipe whose write end only this process has. However
/// this process ends, even by SIGKILL, the kernel closes the pipe, and the shell cleans up. Paused children are killed,
/// too.
final class ProcessGuard: Sendable {
    /// The single watchdog of this process, started on first use.
    static let shared = Result { try ProcessGuard() }

    private let folder: String
    private let pathCount = Atomic(0)
    private let pipe = Pipe.closedOnExec()

    /// The watchdog's script. It reads `+ PID` and `- PID` lines that register and unregister process groups.
    ///
    /// The script ignores the signals that a test runner may send to all its children. It retries `rm`, because the
    /// last system call of a killed process may still add a file. Each child also leads a session, whose other groups
    /// `pkill` reaches. Apple's `pkill` cannot select a session, so there the script kills the child's descendants.
    private static let script = """
        trap '' HUP INT TERM PIPE
        groups=' '
        while read -r sign group; do
            case $sign in
                +) groups="$groups$group " ;;
                -) groups="${groups%% $group *} ${groups#* $group }" ;;
            esac
        done
        kill_tree() {
            kill -s STOP "$1" || return
            for child in $(pgrep -P "$1"); do kill_tree "$child"; done
            kill -s KILL "$1"
        }
        set -- $groups
        [ "$#" -eq 0 ] || (IFS=,; pkill -KILL -s "$*") || for group; do kill_tree "$group"; done
        for group; do kill -s KILL -- "-$group"; done
        tries=0
        until rm -rf -- "$0" || [ "$tries" -ge 50 ]; do tries=$((tries + 1)); sleep 0.1; done
        """

    private init() throws {
        // Writing to a child that has ended must be an error, and not end this process.
        signal(SIGPIPE, SIG_IGN)
        let base = NSTemporaryDirectory().hasSuffix("/") ? NSTemporaryDirectory() : NSTemporaryDirectory() + "/"
        // The whole path of a Unix socket must fit into 104 bytes on Darwin.
        let parent = base.utf8.count < 60 ? base : "/tmp/"
        folder = parent + "redlock-\(String(UInt64.random(in: .min ... .max), radix: 36))"
        // The watchdog starts before the folder is created, so the folder is never unguarded.
        _ = try ChildProcess(
            "/bin/sh", ["-c", Self.script, folder], environment: ["PATH": Program.inheritedPath],
            input: .pipe(pipe), output: .null, errors: .null, startsSession: true)
        try makePrivateDirectory(folder)
    }

    /// Returns an unused path in the folder that is deleted when this process ends.
    func newPath() -> String { "\(folder)/\(pathCount.add(1, ordering: .relaxed).newValue)" }

    /// Registers a child, whose process group the watchdog kills when this process ends.
    ///
    /// - Throws: if the watchdog itself was killed, because the child would be unguarded.
    func register(_ pid: Int32) throws {
        guard send("+", pid) else {
            throw RedisServerError.system(call: "the guard of this process' servers", code: EPIPE)
        }
    }

    /// Unregisters a child that has ended. Call this before reaping the child, while its process ID cannot be reused.
    func unregister(_ pid: Int32) { _ = send("-", pid) }

    private func send(_ sign: String, _ pid: Int32) -> Bool {
        (try? pipe.fileHandleForWriting.write(contentsOf: Data("\(sign) \(pid)\n".utf8))) != nil
    }
}
