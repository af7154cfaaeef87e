import CommandOutput
import Foundation
import Synchronization

/// Tracks the simulations in progress, and prints how to replay them if a failed invariant traps the process.
enum CrashNote {
    /// The replay commands of the running simulations. The signal handler may take this mutex, because a trap happens
    /// inside a simulation, where its thread does not hold it.
    private static let commands = Mutex<Set<String>>([])

    static func install() {
        for number in [SIGILL, SIGTRAP, SIGABRT] {
            signal(number) { _ in
                let commands = CrashNote.commands.withLock { $0.sorted().joined() }
                try? Terminal.error.write("\nthe machine trapped; it was one of these: \(commands)\n")
                _exit(4)
            }
        }
    }

    static func during<Value>(_ command: String, _ run: () -> Value) -> Value {
        commands.withLock { _ = $0.insert(command) }
        defer { commands.withLock { _ = $0.remove(command) } }
        return run()
    }
}
