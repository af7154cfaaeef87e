import CHiredis
import CommandOutput
import Foundation
import RedlockCore
import RedlockNode

/// The reference contestant: a bare hiredis client on its own thread, whose cost is the floor for any Redlock client.
final class FloorContestant: Contestant {
    let name: String
    private let meter: Meter
    nonisolated(unsafe) private var floor: Floor

    init(_ name: String = "floor", locks: Bool = true, ports: [Int], concurrency: Int, meter: Meter) throws {
        self.name = name
        self.meter = meter
        floor = try Floor(ports: ports, tasks: concurrency, locks: locks)
    }

    deinit { floor.close() }

    func run(seconds: Double) async throws -> Trial {
        try await meter.measure {
            try await withCheckedThrowingContinuation { continuation in
                Thread { continuation.resume(with: Result { try self.floor.run(seconds: seconds) }) }.start()
            }
        }
    }
}

/// The smallest possible Redlock client: hiredis on one thread, without timeouts, cancellation or safety checks.
///
/// Each cycle has two rounds. The acquire round pipelines the commands of all simulated tasks to every node, and waits
/// for a quorum of replies to each. The release round does likewise. Late replies are read during later rounds. These
/// batches are larger than those of a real service, which favors the floor.
private struct Floor {
    private typealias Arguments = [UnsafePointer<CChar>?]
    private enum Phase: Int, CaseIterable { case acquire, release }

    private static let replyTimeoutMilliseconds: Int32 = 5_000

    private let nodes: [UnsafeMutablePointer<redisContext>]
    private var polls: [pollfd]
    /// The number of replies from each node so far. All nodes get the same commands, so the count identifies the next
    /// reply.
    private var replies: [Int]
    /// The commands, indexed by `Phase` and then by task.
    private var commands: [[Arguments]]
    private let tasks: Int
    /// The number of rounds that have started.
    private var rounds = 0
    /// For each task, the number of successful replies in the current round.
    private var votes: [Int] = []
    /// For each task, the time at which it reached a quorum in the current round.
    private var quorumTimes: [Instant] = []

    /// Connects to the nodes, and loads the release script.
    ///
    /// - Parameter locks: whether the client acquires and releases locks, or makes the same round trips with `PING`.
    init(ports: [Int], tasks: Int, locks: Bool) throws {
        self.tasks = tasks
        var load = Self.arguments(["SCRIPT", "LOAD", LockScripts.release.source])
        defer { for argument in load { free(UnsafeMutablePointer(mutating: argument)) } }
        nodes = try ports.map { port in
            guard let node = redisConnect("127.0.0.1", Int32(port)), node.pointee.err == 0 else {
                throw ToolFailure("hiredis cannot connect to port \(port)")
            }
            freeReplyObject(redisCommandArgv(node, Int32(load.count), &load, nil))
            // The connection is non-blocking from here on.
            node.pointee.flags &= ~REDIS_BLOCK
            _ = fcntl(node.pointee.fd, F_SETFL, O_NONBLOCK)
            return node
        }
        polls = nodes.map { pollfd(fd: $0.pointee.fd, events: Int16(POLLIN), revents: 0) }
        replies = nodes.map { _ in 0 }
        let token = String(repeating: "f", count: 32)
        let cycles = (0..<tasks).map { task in
            let key = "bench/floor/\(task)"
            return locks
                ? [["SET", key, token, "NX", "PX", "10000"], ["EVALSHA", LockScripts.release.digest, "1", key, token]]
                : [["PING"], ["PING"]]
        }
        commands = Phase.allCases.map { phase in cycles.map { Self.arguments($0[phase.rawValue]) } }
    }

    private static func arguments(_ words: [String]) -> Arguments { words.map { UnsafePointer(strdup($0)) } }

    func close() {
        for node in nodes { redisFree(node) }
        for argument in commands.joined().joined() { free(UnsafeMutablePointer(mutating: argument)) }
    }

    mutating func run(seconds: Double) throws -> [Trial.Sample] {
        var samples: [Trial.Sample] = []
        var begun = BootClock.now()
        let deadline = begun + Nanoseconds(Int64(seconds * 1e9))
        while begun < deadline {
            let held = try runRound(.acquire)
            let released = try runRound(.release)
            for task in 0..<tasks {
                samples.append(Trial.Sample(acquire: (held[task] - begun).count, cycle: (released[task] - begun).count))
            }
            begun = BootClock.now()
        }
        // Drains the late replies, so that the next run begins with none in flight.
        while replies.contains(where: { $0 < rounds * tasks }) { try receive() }
        return samples
    }

    /// Sends one command for each task to every node, and returns when each task reached its quorum.
    private mutating func runRound(_ phase: Phase) throws -> [Instant] {
        for task in 0..<tasks {
            var bytes: UnsafeMutablePointer<CChar>?
            let length = redisFormatCommandArgv(&bytes, Int32(commands[phase.rawValue][task].count), &commands[phase.rawValue][task], nil)
            for node in nodes { redisAppendFormattedCommand(node, bytes, Int(length)) }
            redisFreeCommand(bytes)
        }
        rounds += 1
        votes = Array(repeating: 0, count: tasks)
        quorumTimes = Array(repeating: .distantFuture, count: tasks)
        for node in nodes.indices { try send(to: node) }
        while quorumTimes.contains(.distantFuture) { try receive() }
        return quorumTimes
    }

    private mutating func send(to node: Int) throws {
        var isDone: Int32 = 0
        guard redisBufferWrite(nodes[node], &isDone) == REDIS_OK else { throw ToolFailure("hiredis cannot write") }
        polls[node].events = Int16(isDone == 1 ? POLLIN : POLLIN | POLLOUT)
    }

    /// Waits for replies, and counts those that belong to the current round.
    private mutating func receive() throws {
        guard poll(&polls, nfds_t(polls.count), Self.replyTimeoutMilliseconds) > 0 else {
            throw ToolFailure("the servers do not answer hiredis")
        }
        for node in nodes.indices where polls[node].revents != 0 {
            if polls[node].revents & Int16(POLLOUT) != 0 { try send(to: node) }
            guard polls[node].revents & ~Int16(POLLOUT) != 0 else { continue }
            guard redisBufferRead(nodes[node]) == REDIS_OK else { throw ToolFailure("hiredis cannot read") }
            var next: UnsafeMutableRawPointer?
            while redisGetReplyFromReader(nodes[node], &next) == REDIS_OK, let reply = next?.assumingMemoryBound(to: redisReply.self) {
                let isSuccess =
                    reply.pointee.type == REDIS_REPLY_STATUS || reply.pointee.type == REDIS_REPLY_INTEGER && reply.pointee.integer > 0
                freeReplyObject(reply)
                let task = replies[node] - (rounds - 1) * tasks
                replies[node] += 1
                if task < 0 { continue }  // a late answer of an earlier round
                guard isSuccess else { throw ToolFailure("a server did not grant the floor its lock") }
                votes[task] += 1
                if votes[task] == nodes.count / 2 + 1 { quorumTimes[task] = BootClock.now() }
            }
        }
    }
}
