import ArgumentParser
import Foundation

/// The exit statuses of `redlock`, from sysexits(3) and the shell. They are part of its interface, and `redlock --help`
/// explains them.
enum ExitStatus {
    static let warnings: Int32 = 1
    static let unhealthy: Int32 = 2
    static let usage: Int32 = 64
    static let unavailable: Int32 = 69
    static let lost: Int32 = 70
    static let output: Int32 = 74
    static let notObtained: Int32 = 75
    static let cannotRun: Int32 = 126
    static let notFound: Int32 = 127
}

/// The failure of a subcommand: the messages for standard error, and the exit status.
struct CommandFailure: Error {
    let status: Int32
    /// The lines to print, without the `redlock: ` prefix.
    let messages: [String]
}

extension CommandFailure {
    init(_ status: Int32, _ messages: String...) { self.init(status: status, messages: messages) }

    /// A failure because the system refused an essential resource, such as a process or a thread. `code` is the errno
    /// value.
    init(lacking thing: String, _ code: Int32) {
        let remedy =
            switch code {
            case EMFILE, ENFILE: "raise ulimit -n"
            // Docker before 20.10.10 does not know clone3, which newer C libraries call.
            case EPERM: "upgrade Docker, or start the container with --security-opt seccomp=unconfined"
            default: "terminate other processes, or raise ulimit -u or the container's limit of processes"
            }
        self.init(ExitStatus.cannotRun, "the system refuses \(thing): \(String(cString: strerror(code))); \(remedy)")
    }
}

/// Checks a condition on the command line or the settings, and throws a usage error with the given message if
/// it is false.
func require(_ condition: Bool, _ message: @autoclosure () -> String) throws {
    if !condition { throw ValidationError(message()) }
}
