import RedisServers
import RedlockCore
import RedlockNode
import RedlockNodeModel
import TestSupport
import Testing

/// Compares the model of the term marker's scripts with a real redis-server.
@Suite(.takesTurns) struct TermMarkerContractTests {
    private static let key = TermMarker.key(prefix: "")

    @Test("A simulated server records and admits terms like a real one", .timeLimit(.minutes(2)))
    func contract() async throws {
        try await withRedisServer { server in
            let anyAge = "\(Self.recentLookup)"
            let term = Term(runID: "b", replicationID: "z", epoch: 1)
            let commands = [
                Self.record("a", "x", "0", lookedUp: "0"), Self.record("a", "x", "0", lookedUp: "7"),
                Self.record("a", "x", "0", lookedUp: "7") + ["0", "reset"], Self.record("a", "x", "0", lookedUp: "5"),
                Self.record("a", "y", "0", lookedUp: "9", renameWindow: "1"),
                Self.record("b", "y", "0", lookedUp: "\(Self.recentLookup)"),
                Self.record("b", "z", "0", lookedUp: "0", renameWindow: anyAge),
                TermMarker.command(admitting: term, prefix: ""), Self.record("b", "z", "1", lookedUp: "3", renameWindow: anyAge),
                TermMarker.command(admitting: term, prefix: ""), Self.record("b", "z", "1", lookedUp: "4"),
                Self.record("b", "z", "1", lookedUp: "4") + ["1", "first"],
                TermMarker.command(admitting: term, prefix: "", onlyIfFirst: true), TermMarker.command(admitting: term, prefix: ""),
            ]
            var model = NodeServer(SimulatedNode(startedAt: Instant(nanoseconds: 0)), number: 0)
            var previous: TermMarker?
            for (step, command) in commands.enumerated() {
                try await server.perform(command)
                let real = try #require(TermMarker(try await server.cli("GET", Self.key)))
                // The model runs at the server's time if that begins a term, and otherwise at a time that no marker has.
                let beginsTerm = real.since != previous?.since && real.since > .zero
                let now = beginsTerm ? real.since : max(real.since, Nanoseconds(Self.recentLookup * 1_000)) + .seconds(Int64(step))
                _ = model.reply(to: command.map { Array($0.utf8) }, at: Instant(nanoseconds: now.count))
                #expect(model.termMarker() == real, "step \(step)")
                previous = real
            }
            #expect(previous?.since == .zero)
        }
    }

    @Test("A simulated server declares heirs and keeps a voter's term like a real one", .timeLimit(.minutes(2)))
    func heirs() async throws {
        try await withRedisServer { server in
            let timing = FailoverTiming(delay: .zero, longestLock: .seconds(60), drift: DriftBound())
            let term = Term(runID: "b", replicationID: "y", epoch: 0)
            // A former primary's clock that is far ahead leaves no lead, and one in 1970 leaves too much.
            let heir = TermMarker.command(declaringHeir: term, formerTime: .seconds(4_000_000_000), timing, prefix: "")
            let tooEarly = TermMarker.command(declaringHeir: term, formerTime: .zero, timing, prefix: "")
            let afterPause = "4000000000000000"
            let anyAge = ["0", "reset", "\(Self.recentLookup)", "1"]
            let steps: [(command: [String], origin: TermMarker.Origin)] = [
                (Self.record("b", "y", "0", lookedUp: "0"), .first), (heir, .first),
                (Self.record("a", "x", "0", lookedUp: afterPause), .successor(.formerPaused)),
                (Self.record("b", "y", "0", lookedUp: afterPause), .candidate(nil)),
                (["SET", Self.key, "b y 0 5000000000000000 \(afterPause) candidate"], .candidate(nil)), (heir, .candidate(nil)),
                (["SET", Self.key, "b y 0 1 \(afterPause) candidate"], .candidate(nil)),
                (TermMarker.command(noting: .clockAhead, of: term, prefix: ""), .successor(.clockAhead)), (heir, .successor(.clockAhead)),
                (Self.record("a", "x", "0", lookedUp: afterPause), .candidate(nil)),
                (Self.record("b", "y", "0", lookedUp: "\(Self.recentLookup)"), .candidate(nil)), (tooEarly, .candidate(nil)),
                (TermMarker.command(noting: .clockUnproved, of: term, prefix: ""), .candidate(.clockUnproved)),
                (["SET", TermMarker.leadKey(prefix: ""), "50001"], .candidate(.clockUnproved)), (heir, .candidate(.clockUnproved)),
                (["SET", TermMarker.leadKey(prefix: ""), "50000"], .candidate(.clockUnproved)), (heir, .heir),
                (TermMarker.command(noting: .tooLate, of: term, prefix: ""), .heir),
                (Self.record("b", "y", "1", lookedUp: "0") + anyAge, .heir), (Self.record("b", "y", "0", lookedUp: "0"), .reset),
                (heir, .reset), (Self.record("b", "y", "2", lookedUp: "0") + anyAge, .reset),
            ]
            var model = NodeServer(SimulatedNode(startedAt: Instant(nanoseconds: 0)), number: 0)
            for (index, step) in steps.enumerated() {
                try await server.perform(step.command)
                _ = model.reply(to: step.command.map { Array($0.utf8) }, at: Instant(nanoseconds: (Self.recentLookup + 1) * 1_000))
                for marker in [TermMarker(try await server.cli("GET", Self.key)), model.termMarker()] {
                    #expect(marker?.origin == step.origin, "step \(index)")
                    #expect((marker?.since == .zero) == (step.origin == .heir), "step \(index)")
                }
            }
        }
    }

    @Test("An observer leaves a new term to the clients, and later only starts its pause", .timeLimit(.minutes(2)))
    func observer() async throws {
        try await withRedisServer { server in
            var model = NodeServer(SimulatedNode(startedAt: Instant(nanoseconds: 0)), number: 0)
            func markers(after command: [String]) async throws -> [TermMarker?] {
                try await server.perform(command)
                _ = model.reply(to: command.map { Array($0.utf8) }, at: Instant(nanoseconds: (Self.recentLookup + 9) * 1_000))
                return [TermMarker(try await server.cli("GET", Self.key)), model.termMarker()]
            }
            let changes: [(Term, TermMarker.Origin)] = [
                (Term(runID: "b", replicationID: "y", epoch: 0), .successor(.tooLate)),
                (Term(runID: "a", replicationID: "y", epoch: 0), .reset), (Term(runID: "a", replicationID: "x", epoch: 1), .reset),
            ]
            for (term, origin) in changes {
                let before = try await markers(after: ["SET", Self.key, "a x 0 1 \(Self.recentLookup) first"])
                var evidence = TermMarker.Evidence()
                evidence.deferral = Nanoseconds(Self.recentLookup * 1_000)
                #expect(try await markers(after: TermMarker.command(recording: term, evidence, prefix: "")) == before)
                let reply = try await server.command(TermMarker.command(recording: term, evidence, prefix: ""))
                #expect(TermMarker(reply)?.obstacle == .unrecorded)
                evidence.deferral = Nanoseconds(1_000)
                for marker in try await markers(after: TermMarker.command(recording: term, evidence, prefix: "")) {
                    #expect(marker?.term == term && marker?.origin == origin && marker?.since != .zero)
                }
            }
            // A new heir has no lookup yet, which must not rule out the next one.
            _ = try await markers(after: ["SET", Self.key, "a x 0 0 0 heir"])
            var evidence = TermMarker.Evidence()
            evidence.deferral = .seconds(10)
            let next = try await markers(after: TermMarker.command(recording: changes[0].0, evidence, prefix: ""))
            #expect(next.allSatisfy { $0?.origin == .candidate(nil) })
        }
    }

    /// A time in 2023, in microseconds.
    private static let recentLookup: Int64 = 1_700_000_000_000_000

    private static func record(_ runID: String, _ replicationID: String, _ epoch: String, lookedUp: String, renameWindow: String = "0")
        -> [String]
    {
        ["EVAL", TermMarker.recordSource, "1", key, runID, replicationID, epoch, lookedUp, renameWindow]
    }
}
