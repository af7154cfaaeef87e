import Foundation
import RedisServers
import RedlockCore
import RedlockNode
import TestSupport
import Testing

@testable import RedlockCLI

private let token = "3fa94c01d2e84b7c9a5501f2e3d4c5b6"
/// The cooldown of a job that ran at 2026-03-01 03:00:02 UTC.
private let cooldown = String(decoding: Cooldown(grantedAtMs: 1_772_334_002_000, holder: "web-1:42").value, as: UTF8.self)

@Suite("Cooldowns in the operators' commands", .takesTurns)
struct CooldownOutputTests {
    /// One snapshot for each value. Nil stands for a node without the key.
    private static func snapshots(_ values: [String?], seconds: Int = 3600) -> [LockSnapshot] {
        values.map { value in LockSnapshot(state: value.map { .held(token: Array($0.utf8), ttl: .seconds(seconds)) } ?? .free) }
    }

    @Test("a cooldown without a quorum is not described as a client")
    func minority() {
        func sentence(_ values: String?...) -> String { LockVerdict(Self.snapshots(values)).sentence(nodes: 3) }
        #expect(
            sentence(cooldown, nil, nil) == "split: a cooldown remains on 1 of 3 nodes; nobody holds the lock, and clients can acquire it")
        #expect(sentence(cooldown, "redlock.cooldown 5 6", nil).hasSuffix("nobody can acquire it until these keys expire"))
        #expect(sentence(cooldown, token, token).hasPrefix("held by 3fa94c01…"))
    }

    @Test("a release that has reached only some nodes, or some of them late, is a cooldown, as for status(of:)")
    func partial() {
        func holder(_ values: String?...) -> String? { LockVerdict(Self.snapshots(values)).cooldown?.holder }
        #expect(holder("\(token) web-1:42", cooldown, nil) == "web-1:42")
        #expect(holder("redlock.cooldown 5 6 web", "redlock.cooldown 5 7 web", nil) == "web")
        #expect(holder("\(token) web-2:7", cooldown, nil) == nil)
    }

    @Test("the screen of watch shows who has left a cooldown")
    func screen() {
        var model = WatchModel(nodes: ["a"])
        model.take(WatchSample(at: .zero, [LockReading("report", Self.snapshots([cooldown]))]))
        let screen = WatchScreen(model: model, view: WatchViewState(), pattern: "*", width: 80, height: 24).lines.map(\.text)
        #expect(screen.contains { $0.hasPrefix("report") && $0.contains("web-1:42") }, "\(screen)")
    }

    @Test("the former holder's name is escaped")
    func hostileName() {
        let sentence = LockVerdict(Self.snapshots(["redlock.cooldown 5 6 \u{1B}[2J"])).sentence(nodes: 1)
        #expect(sentence.contains("(\\u{1B}[2J)"), "\(sentence)")
    }

    @Test("a forced release warns of a holder unless every value is a cooldown")
    func confirmation() {
        func warning(_ values: String?...) -> String {
            ReleaseCommand.warning(about: LockReading("job", Self.snapshots(values)))
        }
        #expect(warning(cooldown, cooldown, nil).hasPrefix("This ends only the cooldown"))
        #expect(warning(cooldown, cooldown, token).hasPrefix("Stop the holder"))
    }

    @Test("watch reports the beginning and the end of a cooldown, and counts no loss")
    func watch() {
        var model = WatchModel(nodes: ["a"])
        func events(at second: Int, _ values: String?..., left: Int = 10) -> [String] {
            let sample = WatchSample(at: .seconds(second), [LockReading("job", Self.snapshots(values, seconds: left))])
            return model.take(sample).map { $0.event.name + ($0.cooldown == true ? "+" : "") }
        }
        #expect(events(at: 0, "\(token) web-1:42") == ["held"])
        #expect(events(at: 1, cooldown) == ["cooldown+"])
        #expect(model.summary.held == 1 && model.summary.cooldowns == 1 && model.headline.contains("0 held, 1 in cooldown"))
        #expect(events(at: 10, cooldown, left: 1).isEmpty)
        #expect(events(at: 12, nil) == ["ended"])
        #expect(model.summary.lossesPerS == 0 && model.summary.grantsPerS == 0)
        // The job ran between two samples, and then two nodes forgot its cooldown.
        #expect(events(at: 13, cooldown, cooldown, cooldown) == ["granted+"])
        #expect(events(at: 14, cooldown, nil, nil) + events(at: 15, cooldown, nil, nil) == ["contended"])
        #expect(events(at: 16, nil) == ["released"])
        #expect(model.summary.lossesPerS == 0)
    }

    @Test("only a string that can be a held lock counts as one")
    func keyUse() {
        func isLock(_ value: String, ttlMs: Int64, prefix: String = "") -> Bool {
            let bytes = Array(value.utf8)
            return KeyUse(key: Array("app:x".utf8), value: bytes, ttlMs: ttlMs, prefix: prefix, longestLock: .seconds(60))
                == .lock(value: bytes)
        }
        for ours in [token, "\(token) web-1:42", "redlock.shared"] {
            #expect(isLock(ours, ttlMs: 3_600_000) && isLock(ours, ttlMs: 3_600_000, prefix: "other:"))
            #expect(!isLock(ours, ttlMs: -1))
        }
        #expect(isLock("1", ttlMs: 60_000) && isLock("1", ttlMs: 3_600_000, prefix: "app:"))
        #expect(!isLock("1", ttlMs: 60_001) && !isLock("1", ttlMs: 5, prefix: "other:") && !isLock("1", ttlMs: -1, prefix: "app:"))
        #expect(!isLock(token + token, ttlMs: 3_600_000) && !isLock(String(repeating: "x", count: 162), ttlMs: 5))
        #expect(!isLock(cooldown, ttlMs: 5) && !isLock(cooldown, ttlMs: 5, prefix: "app:"))
    }
}

extension EndToEnd {
    @Suite("Cooldowns and job records on real servers", .takesTurns, .timeLimit(.minutes(2)))
    struct CooldownCommandTests {
        @Test("the commands tell a cooldown from a held lock, and a job's record from a lock")
        func commands() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(nodes: fleet.urls)
                for server in fleet.servers {
                    try await server.perform("SET", "nightly", cooldown, "EX", "84600")
                    try await server.perform("SET", "redlock.job:report", "redlock.job 1")
                    try await server.perform("SET", "other:redlock.job:report", "redlock.job 1")
                }
                try await fleet[0].perform("SET", "greeting", "hello")
                try await fleet[0].perform("SET", "session", "alice", "EX", "3600")
                let admitted = try await program("admit")
                #expect(admitted.status == 0 && admitted.errors.contains("has the cooldown of nightly"), "\(admitted)")
                try await fleet[0].perform("DEL", "greeting", "session")

                let summary = "ran at 2026-03-01 03:00:02 UTC (web-1:42), and stays blocked for 23 h 2"
                let list = try await program("list")
                #expect(list.output.contains(summary) && list.output.hasSuffix("\n1 lock, 1 in cooldown\n"), "\(list)")
                for result in [try await program("list", "--json"), try await program("inspect", "nightly", "--json")] {
                    #expect(result["locks.verdict"] == ["held"] && result["locks.cooldown"] == [true], "\(result)")
                    #expect(result["locks.holder_name"] == ["web-1:42"] && result["locks.ran_at"] == ["2026-03-01T03:00:02Z"])
                }
                let watch = try await program("watch", "--count", "1")
                #expect(watch.output.contains(summary) && !watch.output.contains("redlock.job"), "\(watch)")
                for prefix in ["", "other:"] {
                    let doctor = try await program("doctor", "--prefix", prefix)
                    #expect(doctor.output.contains(/ok +leftovers/), "\(doctor)")
                }

                let inspected = try await program("inspect", "redlock.job:report")
                #expect(inspected.output.contains("scheduled job") && !inspected.output.contains("another program"), "\(inspected)")
                let record = try await program("release", "redlock.job:report", "--force", "--yes")
                #expect(record.status == 75 && record.output.contains("job record"), "\(record)")
                let byToken = try await program("release", "nightly", "--token", token)
                #expect(byToken.status == 75 && byToken.output.contains("left a cooldown"), "\(byToken)")
                let forced = try await program("release", "nightly", "--force", "--yes")
                #expect(forced.status == 0 && forced.output.contains("ended the cooldown on 3 of 3 nodes"), "\(forced)")
                #expect(try await program("run", "nightly", "--try", "--", "true").status == 0)
            }
        }
    }
}
