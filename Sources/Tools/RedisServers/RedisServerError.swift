import Foundation
import RedlockCore

/// An error in starting or controlling a test server or another child process.
package enum RedisServerError: Error, Sendable, CustomStringConvertible {
    case missingProgram(String)
    case portTaken(Int)
    /// The server did not become ready. `log` has the last lines of its log.
    case notReady(port: Int, reason: String, log: String)
    case stopped
    case commandFailed(command: String, reason: String, output: String)
    case system(call: String, code: Int32)

    /// One line with the problem and, where it is known, the remedy. The log or output follows below.
    package var description: String {
        switch self {
        case .missingProgram(let name): "\(Quoting.oneLine(name)) was not found: run ./cluster.sh setup"
        case .portTaken(let port): "port \(port) on 127.0.0.1 is taken"
        case .notReady(let port, let reason, let log): "redis-server on port \(port) \(reason); its log ends with:\n\(log)"
        case .stopped: "this redis-server was stopped for good"
        case .commandFailed(let command, let reason, let output): "\(command) \(reason):\n\(output)"
        case .system(let call, let code): "\(call): \(String(cString: strerror(code)))"
        }
    }
}
