import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("redlock jobs --export and --import", .takesTurns, .timeLimit(.minutes(3)))
    struct JobTransferTests {
        private static let sample = Promises.folder.appending(path: "jobs-export.json").path
        private static let token = String(repeating: "a", count: 40)

        private static func terminal(_ nodes: [String]) -> Program {
            Program(nodes: nodes, variables: ["PATH": Program.searchPath, "REDLOCK_TIMEOUT": "20s", "TZ": "UTC"])
        }

        private func importSample(_ nodes: [String]) async throws -> Program.Result {
            try await Program(nodes: nodes)("jobs", "--import", Self.sample, "--json", "--timeout=20s")
        }

        @Test func `the promised sample goes through paused nodes and another prefix unchanged`() async throws {
            try await withRedisFleet(3) { fleet in
                let first = try await importSample(fleet.urls)
                #expect(first.status == 0 && first["jobs.result"] == ["stored", "stored", "stored"], "\(first)")
                #expect(first["nodes.state"] == ["quarantined", "quarantined", "quarantined"] && first["nodes.lacking_jobs"] == [0, 0, 0])
                #expect(try await importSample(fleet.urls)["jobs.result"] == ["kept", "kept", "kept"])

                let program = Self.terminal(fleet.urls)
                let moved = try await program.shell("redlock jobs --export - | redlock jobs --import - --prefix 'a*:'")
                #expect(moved.status == 0 && moved.output.contains("complete on 3 of 3 nodes"), "\(moved)")
                let exported = try await program("jobs", "--export", "-", "--prefix", "a*:")
                #expect(try exported.output == String(contentsOfFile: Self.sample, encoding: .utf8))
                let expiry = try await fleet[2].cli("PTTL", "a*:backup")
                let endMs = try #require(Double(expiry)) + Date().timeIntervalSince1970 * 1000
                #expect(abs(endMs - 8_000_000_000_000) < 180_000)
            }
        }

        @Test func `an import replaces older states, and undoes no later run, change or release`() async throws {
            try await withRedisServer { server in
                try await server.perform("SET", "redlock.job:purge", "redlock.job 900 1 completed 0")
                try await server.perform("SET", "backup", "redlock.cooldown 900 7000000000000", "PXAT", "7000000000000")
                #expect(try await importSample([server.url]).status == 0)
                #expect(try await server.cli("GET", "redlock.job:purge").contains("retired=1"))
                #expect(try await server.cli("GET", "backup").contains("8000000000000"))
                #expect(try await server.cli("TTL", "backup") != "-1")

                let program = Program(trusting: [server.url])
                #expect(try await program("jobs", "purge", "--resume").status == 0)
                #expect(try await program("release", "café \"eu\" 🔒", "--force", "--yes").status == 0)
                let laterRun = "redlock.job 1790086400000 1 failed 0 began=1790086400020 success=1790000060000"
                try await server.perform("SET", "redlock.job:backup", laterRun)
                try await server.perform("DEL", "backup")
                let again = try await importSample([server.url])
                #expect(again.status == 0 && again["jobs.result"] == ["kept", "left_out", "kept"], "\(again)")
                #expect(try await server.cli("EXISTS", "backup", "café \"eu\" 🔒") == "0")
                #expect(try await server.cli("GET", "redlock.job:backup") == laterRun)
                #expect(try await !server.cli("GET", "redlock.job:purge").contains("retired=1"))
            }
        }

        @Test func `an import replaces no held lock and no foreign key, and fails until they are gone`() async throws {
            try await withRedisFleet(3) { fleet in
                for server in fleet.servers.prefix(2) {
                    try await server.perform("SET", "backup", Self.token, "EX", "600")
                    try await server.perform("LPUSH", "café \"eu\" 🔒", "data")
                }
                try await fleet[0].perform("SET", "redlock.job:purge", "")
                try await fleet[1].perform("SET", "redlock.job:purge", "data")
                let blocked = try await importSample(fleet.urls)
                #expect(blocked.status == 75 && blocked["jobs.result"] == ["lacking", "lacking", "lacking"], "\(blocked)")
                #expect(blocked.output.contains("its lock is held") && blocked.output.contains("another program's key"), "\(blocked)")
                #expect(try await fleet[0].cli("GET", "backup") == Self.token)
                #expect(try await fleet[0].cli("STRLEN", "redlock.job:purge") == "0")
                #expect(try await fleet[1].cli("GET", "redlock.job:purge") == "data")
                // The holder must be able to restore its key on the third node.
                #expect(try await fleet[2].cli("EXISTS", "backup") == "0")

                for server in fleet.servers.prefix(2) { try await server.perform("FLUSHALL") }
                try await fleet[0].perform("CONFIG", "SET", "maxmemory", "1")
                let partial = try await importSample(fleet.urls)
                #expect(partial.status == 0 && partial["nodes.lacking_jobs"] == [3, 0, 0], "\(partial)")
                #expect(partial.output.contains("out of memory") && partial.output.contains("repeat the import"), "\(partial)")
                try await fleet[0].perform("CONFIG", "SET", "maxmemory", "0")
                #expect(try await !importSample(fleet.urls).output.contains("repeat the import"))
            }
        }

        @Test func `an export has the latest of all nodes, and a failed one leaves the file`() async throws {
            try await withTemporaryFolder { folder in
                try await withRedisFleet(3) { fleet in
                    // The last two names are equal as Swift strings.
                    for name in ["a", "\u{E9}", "e\u{301}"] {
                        try await fleet[0].perform("SET", "redlock.job:\(name)", "redlock.job 900 1 completed 0")
                    }
                    try await fleet[1].perform("SET", "redlock.job:a", "redlock.job 1000 1 failed 0")
                    try await fleet[2].perform("SET", "a", "redlock.cooldown 1000 8000000000000", "EX", "600")
                    let path = folder.appending(path: "jobs.json").path
                    let program = Program(nodes: fleet.urls, variables: ["REDLOCK_TIMEOUT": "20s"])
                    #expect(try await program("jobs", "--export", path, "--json")["counts.jobs"] == 3)
                    let text = try String(contentsOfFile: path, encoding: .utf8)
                    #expect(text.contains("redlock.job 1000 1 failed") && text.contains("redlock.cooldown 1000"))

                    #expect(try await program("jobs", "--export", path, "--prefix", "wrong:").status == 75)
                    #expect(try await program("jobs", "--export", path + "/below").status == 74)
                    for server in fleet.servers.suffix(2) { await server.kill() }
                    #expect(try await program("jobs", "--export", path).status == 69)
                    #expect(try String(contentsOfFile: path, encoding: .utf8) == text)
                    #expect(try await importSample(fleet.urls).status == 69)
                    #expect(try await fleet[0].cli("DBSIZE") == "3")
                }
            }
        }

        @Test func `an export replaces a file only if nothing in it is lost`() async throws {
            try await withTemporaryFolder { folder in
                try await withRedisServer { server in
                    let path = folder.appending(path: "jobs.json").path
                    let sample = try String(contentsOfFile: Self.sample, encoding: .utf8)
                    let program = Program(patientWith: [server.url])
                    func export(over text: String) async throws -> Int32 {
                        try text.write(toFile: path, atomically: true, encoding: .utf8)
                        let result = try await program("jobs", "--export", path)
                        #expect(try result.status == 0 || String(contentsOfFile: path, encoding: .utf8) == text, "\(result)")
                        return result.status
                    }
                    let losses = [
                        ["DEL", "redlock.job:purge"], ["DEL", "backup"], ["SET", "redlock.job:backup", "redlock.job 900 1 completed 0"],
                        // The job has run again, but is no longer retired.
                        ["SET", "redlock.job:purge", "redlock.job 1790086400000 1 completed 0"],
                    ]
                    for loss in losses {
                        #expect(try await importSample([server.url]).status == 0)
                        try await server.perform(loss)
                        #expect(try await export(over: sample) == 75, "\(loss)")
                    }
                    #expect(try await importSample([server.url]).status == 0)
                    for other in ["nodes: []", String(sample.dropLast(9))] { #expect(try await export(over: other) == 75) }
                    // What an operator has changed or released is not lost.
                    #expect(try await program("jobs", "purge", "--resume").status == 0)
                    #expect(try await program("release", "backup", "--force", "--yes").status == 0)
                    #expect(try await export(over: sample) == 0)
                    #expect(try await program("jobs", "--export", path).status == 0)
                    // Nothing else remains of the retirement and the resumption.
                    let record = try await server.cli("GET", "redlock.job:purge")
                    try #require(record.contains(#/ revision=\d+/#), "\(record)")
                    try await server.perform("SET", "redlock.job:purge", record.replacing(#/ revision=\d+/#, with: ""))
                    #expect(try await program("jobs", "--export", path).status == 0)

                    let appended = try await program.shell(
                        "echo started >'\(path)'; '\(Program.path)' jobs --export /dev/stdout >>'\(path)'")
                    #expect(appended.status == 75 && appended.errors.contains("--export -"), "\(appended)")
                }
            }
        }

        @Test func `doctor and a retirement note nodes that would forget jobs, until the remedy is followed`() async throws {
            try await withVotingFleet { fleet, nodes in
                let program = Program(nodes: nodes, variables: ["REDLOCK_TIMEOUT": "20s"])
                #expect(try await !program("doctor").output.contains("appendonly"))
                for server in fleet.servers { try await server.perform("SET", "redlock.job:a", "redlock.job 900 1 completed 0") }
                let retired = try await program("jobs", "a", "--retire")
                #expect(retired.status == 0 && retired.output.contains("note:") && retired.output.contains(nodes[2]), "\(retired)")
                let noted = try await program("doctor", "--strict")
                #expect(noted.status == 0 && noted.output.contains(/note +jobs +can forget jobs/), "\(noted)")

                let line = try #require(noted.output.firstMatch(of: /`(appendonly.*?)`/)).1
                try await withVotingFleet(3, .init(extra: [String(line)])) { _, replacements in
                    let imported = try await importSample(replacements)
                    #expect(imported.status == 0 && !imported.output.contains("note"), "\(imported)")
                    let program = Program(nodes: replacements, variables: program.variables)
                    #expect(try await !program("doctor").output.contains("appendonly"))
                    #expect(try await !program("jobs", "backup", "--retire").output.contains("note"))
                }
            }
        }

        @Test(.enabled(if: Preload.isPossible, "needs Linux and a C compiler"))
        func `an export overwrites a mounted file, which cannot be replaced`() async throws {
            try await Preload.with("failing-call") { library in
                try await withRedisServer { server in
                    let (path, log) = (library + ".json", library + ".log")
                    let sample = try String(contentsOfFile: Self.sample, encoding: .utf8)
                    try (sample + "  \n  \n").write(toFile: path, atomically: true, encoding: .utf8)
                    #expect(try await importSample([server.url]).status == 0)

                    var program = Self.terminal([server.url])
                    program.variables.merge(["LD_PRELOAD": library, "FAILING_CALL": "rename 1", "FAILING_CALL_LOG": log]) { $1 }
                    #expect(try await program("jobs", "--export", path).status == 0)
                    #expect(try String(contentsOfFile: log, encoding: .utf8) == "failed\n")
                    #expect(try String(contentsOfFile: path, encoding: .utf8) == sample)
                }
            }
        }

        @Test func `an export without the prefix names it, and a file keeps its mode`() async throws {
            try await withTemporaryFolder { folder in
                try await withRedisServer { server in
                    let program = Self.terminal([server.url])
                    let path = folder.appending(path: "jobs.json").path
                    #expect(try await program("jobs", "--import", Self.sample, "--prefix", "my shop:").status == 0)
                    #expect(try await program.shell("printf good >'\(path)'; chmod 640 '\(path)'").status == 0)
                    #expect(try await program("jobs", "--export", "-").status == 75)

                    try await server.perform("SET", "own", "redlock.cooldown 1000 8000000000000", "EX", "600")
                    #expect(try await program("jobs", "--export", "-").output.contains("\"own\""))
                    let refused = try await program("jobs", "--export", path, "--prefix", "my")
                    #expect(refused.status == 75, "\(refused)")
                    #expect(try await program("jobs", "--export", path).status == 75)
                    #expect(try String(contentsOfFile: path, encoding: .utf8) == "good")

                    let option = try #require(refused.errors.firstMatch(of: /`(.*?)`/)).1
                    #expect(try await program.shell(": >'\(path)'; redlock jobs --export '\(path)' \(option)").status == 0)
                    #expect(try String(contentsOfFile: path, encoding: .utf8) == String(contentsOfFile: Self.sample, encoding: .utf8))
                    #expect(try await program.shell("ls -l '\(path)'").output.hasPrefix("-rw-r-----"))
                    #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path) == ["jobs.json"])

                    try await server.perform("SET", "redlock.job:own", "redlock.job 900 1 completed 0")
                    let partial = try await program("jobs", "--export", path + ".2", "--json")
                    #expect(partial.status == 0 && partial.output.contains(option), "\(partial)")
                }
            }
        }

        @Test(arguments: ["--at-least=12h", "--once-per=24h --at=\(Scene.jobHour):00"])
        func `a cooldown without a quorum is a problem, until its remedy is followed`(schedule: String) async throws {
            try await withTemporaryFolder { folder in
                try await withVotingFleet(3, .init(appendonly: true)) { fleet, nodes in
                    let program = Self.terminal(nodes)
                    func followRemedy(of problem: String) async throws {
                        let report = try await program("jobs", "--json")
                        try #require(report.status == 2 && report.output.contains(problem), "\(report)")
                        for command in report.output.matches(of: /`(.*?)`/) {
                            let line = command.1.replacing("--force", with: "--force --yes")
                            #expect(try await program.shell("cd '\(folder.path)' && \(line)").status == 0)
                        }
                        #expect(try await program("jobs").status == 0)
                    }
                    let cronLine = "redlock run a --try \(schedule) -- true"
                    #expect(try await program.shell(cronLine).status == 0)
                    // The run needed only a quorum, so any node may lack the cooldown.
                    var holders: [RedisServer] = []
                    for server in fleet.servers where try await server.cli("GET", "a").contains("cooldown") { holders.append(server) }
                    for server in fleet.servers where server.port != holders.first?.port { try await server.perform("DEL", "a") }
                    try await followRemedy(of: "only 1 of 3 nodes")
                    #expect(try await program.shell(cronLine).status == 75)

                    await fleet[0].kill()
                    let release = try await program("release", "a", "--force", "--yes", "--json")
                    #expect(release.status == 0 && release.output.contains("repeat this"), "\(release)")
                    try await fleet[0].restart()
                    // A run holds the lock on the other two nodes, of which one cannot be read.
                    try await fleet[1].perform("SET", "a", String(repeating: "7", count: 32), "EX", "50")
                    await fleet[2].kill()
                    #expect(try await !program("jobs").output.contains("--force"))
                    try await fleet[2].restart()
                    try await fleet[1].perform("DEL", "a")
                    try await followRemedy(of: "released cooldown")
                    #expect(try await fleet[0].cli("EXISTS", "a") == "0")
                }
            }
        }

        @Test func `a record that no change can outrank is called damaged, until it is deleted`() async throws {
            try await withVotingFleet(1) { fleet, nodes in
                let program = Self.terminal(nodes)
                try await fleet[0].perform("SET", "redlock.job:NAME", "redlock.job 900 1 completed 0 revision=1000000000000000 retired=1")
                #expect(try await program("jobs").status == 2)
                let resumed = try await program("jobs", "NAME", "--resume")
                #expect(resumed.status == 75 && resumed.output.contains("is damaged"), "\(resumed)")
                #expect(try await program("jobs", "--export", "-").errors.contains("is damaged"))
                try await fleet[0].perform(PrintedSteps("A job does not run").command("DEL"))
                #expect(try await program("run", "NAME", "--once-per=1h", "--", "true").status == 0)
                #expect(try await program("jobs", "NAME", "--retire").status == 0)
            }
        }

        @Test(arguments: [("-script", "'script"), ("-time", "'time'"), ("resetkeys", "to access"), ("resetpass", "WRONGPASS")])
        func `a user who may not export sees the server's refusal`(rule: String, refusal: String) async throws {
            try await withRedisServer { server in
                _ = try await importSample([server.url])
                try await server.obey(["ACL", "SETUSER", "backup", "on", ">s3cret", "~*", "+@all", rule])
                let result = try await Self.terminal(["redis://backup:s3cret@127.0.0.1:\(server.port)"])("jobs", "--export", "-")
                #expect(result.status == 69 && result.errors.contains(refusal), "\(result)")
                #expect(!result.errors.contains(/\+scan|votes|s3cret/), "\(result)")
            }
        }
    }
}
