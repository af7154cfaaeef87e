import Foundation
import RedisServers
import Redlock
import TestSupport
import Testing

extension EndToEnd {
    /// Follows the runbook's steps that change the fence of a `RedisFencingGuard`. `Fixtures/sql` follows those for SQL.
    ///
    /// A forced release makes a second holder on purpose, so the storage is judged instead.
    @Suite(.takesTurns, .long, .timeLimit(.minutes(3)))
    struct RunbookFenceTests {
        @Test(arguments: [SceneSite.Kind.oneServer, .cluster])
        func `the step for a guard rejects the old holder, and never lowers the fence`(storage kind: SceneSite.Kind) async throws {
            let steps = try PrintedSteps("Release a lock by force")
            try steps.read("In a Cluster, write")
            let clusterFence = try steps.line("redlock.guard")
            try steps.read("unless the key has a hash tag")
            let fences = ["report": kind == .cluster ? clusterFence : "redlock.guard:report", "{eu}report": "redlock.guard:{eu}report"]

            let (oldToken, printed) = try await releaseByForce()
            try await SceneSite.with(kind) { site, settings in
                for (key, fence) in fences {
                    // A wrong name must not look right at the second try.
                    for _ in 1...2 { #expect(try await raise(fence, to: printed, on: site.servers[0]) == "\n") }
                    #expect(try await isAccepted(oldToken, for: key, by: settings.nodes[0]))
                    try await raise(fence, to: printed, on: site.servers[0])
                    #expect(try await !isAccepted(oldToken, for: key, by: settings.nodes[0]))

                    #expect(try await isAccepted(printed + 2, for: key, by: settings.nodes[0]))
                    try await raise(fence, to: printed, on: site.servers[0])
                    #expect(try await !isAccepted(printed + 1, for: key, by: settings.nodes[0]))
                }
            }
        }

        @Test(arguments: [SceneSite.Kind.oneServer, .cluster])
        func `a fence from the future is lowered for new holders, but not for earlier ones`(storage kind: SceneSite.Kind) async throws {
            let heading = "A fence rejects every holder"
            let steps = try PrintedSteps(heading)
            let runbook = try MarkdownArticle("Runbook.md")
            let commands = runbook.blocks("sh", below: heading)
            try #require(commands.count == 2)
            let fenceKey = kind == .cluster ? "redlock.guard{report}" : "redlock.guard:report"

            try await SceneSite.with(kind) { site, settings in
                let url = settings.nodes[0]
                func printedToken(_ command: String) async throws -> UInt64 {
                    let output = try await settings.terminal.shell(command).output
                    return try #require(UInt64(output.trimmingCharacters(in: .newlines)))
                }
                /// Ends any cooldown of the job, runs the job, and returns its token. The job is then in its cooldown.
                func runJob() async throws -> UInt64 {
                    _ = try await settings.terminal("release", "nightly-report", "--force", "--yes", "--timeout=20s")
                    return try await printedToken("redlock run nightly-report --at-least 1h -- printenv REDLOCK_FENCING_TOKEN")
                }
                func lastToken() async throws -> UInt64 {
                    let inspect = try await settings.terminal.shell(runbook.code(containing: "redlock inspect nightly") + " --json")
                    return try #require(inspect["locks.0.fencing_token"])
                }
                let first = try await printedToken(commands[0])
                let earlier = try await runJob()
                #expect(try await lastToken() == earlier && earlier > first)
                let twoHoursAhead = earlier + 7_200_000_000
                for wrongToken in [twoHoursAhead, .max] {
                    #expect(try await isAccepted(wrongToken, for: "report", by: url))
                    let refusal = try await #require(throws: StaleFencingToken.self) {
                        try await RedisFencingGuard(url).get("report", fencingToken: runJob())
                    }
                    let fence = try #require(refusal.description.firstMatch(of: /(\d+) has been seen/)).1
                    #expect(try await settings.terminal.shell(commands[0]).status == 75, "the job is in its cooldown")
                    #expect(try await lastToken() < #require(UInt64(fence)))
                    let token = try await printedToken(runbook.code(containing: "fence-repair"))
                    #expect(try token < #require(UInt64(fence)))

                    let lower = commands[1].replacing("OLD NEW", with: "\(fence) \(token)")
                    #expect(try await run(lower, for: fenceKey, on: site.servers[0]) == "1\n")
                    #expect(try await RedisFencingGuard(url).get("report", fencingToken: token) == "text")
                    #expect(try await !isAccepted(earlier, for: "report", by: url))
                    #expect(try await isAccepted(runJob(), for: "report", by: url))

                    // A command that is repeated later must not lower a fence that is right.
                    #expect(try await run(lower, for: fenceKey, on: site.servers[0]) == "0\n")
                    #expect(try await !isAccepted(token, for: "report", by: url))
                }
            }
            try steps.read(#"the number that "has been seen""#)
            for words in ["Acquire the lock once", "If the command exits with 75", "Terminate every process", "Replace the fence"] {
                try steps.read(words)
            }
        }

        /// Takes a lock from its holder, and returns the holder's fencing token and the one that the command prints.
        private func releaseByForce() async throws -> (old: UInt64, printed: UInt64) {
            try await withRedisServer { server in
                try await server.admit()
                let settings = SceneSettings(nodes: [server.url], maxTTLSeconds: 60)
                let holder = try settings.client()
                return try await ending(with: { await holder.shutdown() }) {
                    let lease = try await holder.acquire("x", waiting: .seconds(60), options: .manual)
                    let output = try await settings.terminal("release", "x", "--force", "--yes", "--timeout=20s").output
                    let printed = output.firstMatch(of: /raised to (\d+)/).flatMap { UInt64($0.1) }
                    return (old: lease.fencingToken, printed: try #require(printed))
                }
            }
        }

        /// Returns what the command has printed.
        @discardableResult
        private func raise(_ fence: String, to token: UInt64, on server: RedisServer) async throws -> String {
            let command = try MarkdownArticle("Runbook.md").block("sh", containing: "return fence")
            return try await run(command.replacing(/\d{16}/, with: "\(token)"), for: fence, on: server)
        }

        /// Runs a command of the runbook on another server and fence than those of its example, and returns its output.
        private func run(_ example: String, for fence: String, on server: RedisServer) async throws -> String {
            let command = example.replacing("-h 10.0.0.9", with: "-h 127.0.0.1 -p \(server.port)")
                .replacing("redlock.guard:report", with: fence)
            let result = try await Program().shell(command)
            #expect(result.status == 0)
            return result.output
        }

        private func isAccepted(_ token: UInt64, for key: String, by url: String) async throws -> Bool {
            var isStale = false
            try await patiently("the storage answers") {
                do {
                    try await RedisFencingGuard(url).set(key, to: "text", fencingToken: token)
                    return true
                } catch {
                    isStale = error is StaleFencingToken
                    return isStale
                }
            }
            return !isStale
        }
    }
}
