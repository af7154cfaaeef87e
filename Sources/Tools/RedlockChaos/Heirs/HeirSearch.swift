import RedisServers
import RedlockNode
import RedlockSimulation

// The problem: the proof and the simulator are built on what we believe Redis does, so they cannot find a wrong belief.
//
// The idea: let a seed operate three real servers at random, and write numbers to whichever of them is a primary. After each
// move, show the servers' `INFO` to the rule that ships. A server that it accepts as an heir must have every number that the
// former primary had. That is read from the server's data, and owes nothing to replication ids or offsets.

/// One seed's search for a false heir.
final class HeirSearch {
    private static let rounds = 10
    /// How often the servers are examined after a move, at most. A link that is stalled or leads nowhere never settles.
    private static let examinationsPerMove = 5
    private static let examinationInterval = Duration.milliseconds(20)
    /// Several times the smallest backlog.
    private static let largeWriteBytes = 100_000
    private static let writeScript = """
        redis.call('SADD', KEYS[1], ARGV[1])
        redis.call('SET', KEYS[2], string.rep('x', ARGV[2]))
        return redis.call('INFO')
        """

    private let servers: OperatedServers
    private var ledger: WriteLedger
    private var lastWrite = 0
    /// The moves of the current round so far.
    private var story: [String] = []

    private init(_ servers: OperatedServers, ledger: WriteLedger) {
        self.servers = servers
        self.ledger = ledger
    }

    /// Plays the rounds of a seed on new servers, until the first false heir.
    static func run(seed: UInt64, program: String, ignoring obstacle: HeirObstacle?) async -> HeirSearchResult {
        var random = PRNG(seed: seed)
        var search: HeirSearch?
        var failure: String?
        do {
            let started = HeirSearch(try await OperatedServers(program: program, drawing: &random), ledger: WriteLedger(ignoring: obstacle))
            search = started
            for _ in 0..<rounds where !started.isOver { try await started.play(OperatorRound(drawing: &random)) }
        } catch {
            if !Interruption.hasCome { failure = "\(error)" }
        }
        await search?.servers.stop()
        var result = search.map { HeirSearchResult(seed: seed, ledger: $0.ledger, story: $0.story) } ?? HeirSearchResult()
        result.failure = failure
        return result
    }

    private var isOver: Bool { ledger.falseHeir != nil || Interruption.hasCome }

    private func play(_ round: OperatorRound) async throws {
        // A repair changes roles too, so it belongs to the previous round's story.
        let start = "\(OperatorRound.name(of: round.primary)) is made the primary of the other two"
        story.append(start)
        try await servers.repair(around: round.primary)
        try await examineUntilSettled()
        guard !isOver else { return }
        story = [start]
        for move in round.moves where !isOver {
            story.append(move.description)
            if case .write(let isLarge) = move {
                try await write(bytes: isLarge ? Self.largeWriteBytes : 1)
            } else {
                try await servers.perform(move)
                try await examineUntilSettled()
            }
        }
    }

    /// Writes a new number to each primary that would not hold the write back.
    private func write(bytes: Int) async throws {
        for (server, info) in try await examine().enumerated() {
            guard ledger.knows(info), !servers.paused.contains(server), !info.isFailingOver else { continue }
            lastWrite += 1
            let reply = await servers.fleet[server].operate("EVAL", Self.writeScript, "2", "writes", "filler", "\(lastWrite)", "\(bytes)")
            ledger.recordWrite(lastWrite, acknowledgedWith: ServerInfo(reply))
        }
    }

    private func examineUntilSettled() async throws {
        for _ in 0..<Self.examinationsPerMove {
            try await Task.sleep(for: Self.examinationInterval)
            let isSettled = try await examine().allSatisfy { $0["master_link_status"] != "down" && !$0.isFailingOver }
            if isSettled { return }
        }
    }

    /// Records new primaries, lets the rule judge them, and returns each server's `INFO`.
    private func examine() async throws -> [ServerInfo] {
        var infos: [ServerInfo] = []
        for (index, server) in servers.fleet.servers.enumerated() {
            let info = ServerInfo(await server.operate("INFO"))
            infos.append(info)
            guard info["role"] == "master", info["loading"] == "0", !ledger.knows(info) else { continue }
            let writes = try await server.cli("SMEMBERS", "writes").split(separator: "\n").compactMap { Int($0) }
            // A `FAILOVER` may have demoted the server between the two commands.
            let later = ServerInfo(await server.operate("INFO", "replication"))
            guard later["role"] == "master", later["master_replid"] == info["master_replid"] else { continue }
            ledger.recordPrimary(index, as: try ServerIdentity(info, readAt: BootClock.now()), having: Set(writes))
        }
        ledger.judge(infos)
        return infos
    }
}

extension ServerInfo {
    fileprivate var isFailingOver: Bool { self["master_failover_state"] != "no-failover" }
}
