import ArgumentParser
import CommandOutput
import Foundation
import RedisServers
import Redlock
import RedlockCore
import RedlockNode

/// The hidden command that `redlock-chaos once` starts for each competing process. In every round, the process makes
/// one attempt to acquire the lock, and holds it until the round ends.
struct OnceClient: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "once-client", abstract: "One process of once.", shouldDisplay: false)

    @Argument(help: "The nodes.")
    var nodes: [String]

    @Flag(help: "Connect before the first round, and not anew in each.")
    var connected = false

    /// The answer that the process prints when it got the lock. After a failure, it prints the error instead.
    static let granted = "granted"
    /// The answer that the process prints when another client holds the lock.
    static let contended = "contended"
    /// What the process prints before the error if too few nodes can vote.
    static let unreachable = "no quorum"

    /// Reads lines with a start time and a lock name from standard input, until the harness closes it. An empty line
    /// ends a round.
    func run() async throws {
        var redlock: Redlock?
        var lease: Lease?
        while let line = StandardInput.nextLine() {
            let words = line.split(separator: " ")
            guard words.count == 2, let begin = Int64(words[0]) else {
                await lease?.release()
                lease = nil
                if !connected {
                    await redlock?.shutdown(grace: .zero)
                    redlock = nil
                }
                say("ready")
                continue
            }
            let early = Instant(nanoseconds: begin) - BootClock.now()
            if early > .zero { usleep(UInt32(clamping: early.count / 1_000)) }
            do {
                let client = try redlock ?? Redlock(configuration: RedlockConfiguration(nodes: nodes), logger: .silent)
                redlock = client
                lease = try await client.tryAcquire(String(words[1]), ttl: .seconds(30), options: .manual)
                say(lease == nil ? Self.contended : Self.granted)
            } catch {
                say((error as? RedlockError)?.code == .unreachable ? "\(Self.unreachable) (\(error))" : "\(error)")
            }
        }
    }

    /// Writes the answer in a single call, because the harness takes the result of one read as one answer.
    private func say(_ answer: String) { try? FileHandle.standardOutput.write(contentsOf: Data(answer.utf8)) }
}

/// The harness's pipes to the processes that compete in `redlock-chaos once`. A process exits when its input is closed.
struct OnceClients {
    private let ends: [(input: FileHandle, output: FileHandle)]

    /// - Parameter arguments: those of each process.
    init(arguments: [[String]]) throws {
        ends = try arguments.map { arguments in
            let input = Pipe()
            let output = Pipe()
            _ = try ChildProcess(ClientProcesses.ownPath, ["once-client"] + arguments, input: .pipe(input), output: .pipe(output))
            return (input.fileHandleForWriting, output.fileHandleForReading)
        }
    }

    func end() { for end in ends { try? end.input.close() } }

    /// Runs one round, in which all processes try to acquire the named lock at the same moment, and returns their
    /// answers.
    func play(_ name: String) throws -> [String] {
        // Start late enough for every process to have read the line.
        let begin = BootClock.now() + .milliseconds(3 + Int64(ends.count))
        let answers = try ask("\(begin.nanoseconds) \(name)")
        _ = try ask("")
        return answers
    }

    private func ask(_ line: String) throws -> [String] {
        for end in ends { try end.input.write(contentsOf: Data("\(line)\n".utf8)) }
        return try ends.map { end in
            var ready = pollfd(fd: end.output.fileDescriptor, events: Int16(POLLIN), revents: 0)
            var count: Int32
            repeat { count = poll(&ready, 1, 60_000) } while count < 0 && errno == EINTR
            let answer = count == 1 ? end.output.availableData : Data()
            if answer.isEmpty { throw ToolFailure("a process did not respond within 60 s, or ended") }
            return String(decoding: answer, as: UTF8.self)
        }
    }
}
