import ArgumentParser
import CommandOutput
import Foundation
import Redlock
import RedlockCore
import RedlockNode

/// `redlock-chaos once-client`: one process of `once`, which alone starts it. It tries once to get the lock of each round, and keeps it until
/// the round is over.
struct OnceClient: AsyncParsableCommand {
    static let configuration = CommandConfiguration(abstract: "One process of once.", shouldDisplay: false)

    @Argument(help: "The nodes.")
    var nodes: [String]

    @Flag(help: "Connect before the first round, and not anew in each.")
    var connected = false

    /// What it says if it got the lock, or if somebody else has it. Otherwise it says the error.
    static let (granted, contended) = ("granted", "contended")

    /// Reads when to try, and for which lock, until the harness ends. An empty line ends a round.
    func run() async throws {
        var (redlock, lease): (Redlock?, Lease?)
        while let line = readLine() {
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
                lease = try await client.tryAcquire(String(words[1]), ttl: .seconds(30))
                say(lease == nil ? Self.contended : Self.granted)
            } catch {
                say("\(error)")
            }
        }
    }

    /// In one piece, which is read as one.
    private func say(_ answer: String) { try? FileHandle.standardOutput.write(contentsOf: Data(answer.utf8)) }
}

/// Processes that want the same lock at the same moment. They end when their input does.
struct OnceClients {
    private let ends: [(input: FileHandle, output: FileHandle)]

    init(_ count: Int, _ arguments: [String]) throws {
        ends = try (0..<count).map { _ in
            let (process, input, output) = (Process(), Pipe(), Pipe())
            process.executableURL = URL(filePath: ClientProcesses.ownPath)
            process.arguments = ["once-client"] + arguments
            (process.standardInput, process.standardOutput) = (input, output)
            try process.run()
            return (input.fileHandleForWriting, output.fileHandleForReading)
        }
    }

    func end() { for end in ends { try? end.input.close() } }

    /// Lets all try to get this lock, and returns what each was told.
    func play(_ name: String) throws -> [String] {
        // By then, all have read the line.
        let begin = BootClock.now() + .milliseconds(3 + Int64(ends.count))
        let answers = try ask("\(begin.nanoseconds) \(name)")
        _ = try ask("")
        return answers
    }

    private func ask(_ line: String) throws -> [String] {
        for end in ends { try end.input.write(contentsOf: Data("\(line)\n".utf8)) }
        return try ends.map { end in
            var ready = pollfd(fd: end.output.fileDescriptor, events: Int16(POLLIN), revents: 0)
            let answer = poll(&ready, 1, 60_000) == 1 ? end.output.availableData : Data()
            if answer.isEmpty { throw ToolFailure("a process did not answer within 60 s, or ended") }
            return String(decoding: answer, as: UTF8.self)
        }
    }
}
