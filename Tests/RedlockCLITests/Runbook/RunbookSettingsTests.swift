import RedisServers
import Redlock
import TestSupport
import Testing

extension EndToEnd {
    /// Follows the runbook's procedures for clients, and shows that the judgement of a ``Scene`` condemns their shortcuts.
    @Suite(.takesTurns, .long, .timeLimit(.minutes(10)))
    struct RunbookSettingsTests {
        /// Follows "Change a shared setting" up to the start of the clients.
        ///
        /// - Parameters:
        ///   - losesServer: whether the old settings lead to no primary after the mishap.
        ///   - whileStopping: a mishap that comes before the orderly stop.
        private func follow(
            in scene: Scene, to new: SceneSettings, losesServer: Bool = false, whileStopping: () async throws -> Void = {}
        ) async throws {
            let steps = try PrintedSteps("Change a shared setting")
            try steps.read("1. [Export the jobs]")
            try await scene.exportJobs()
            try steps.read("2. Stop all clients")
            try await whileStopping()
            await scene.stopServices()
            try steps.read("3. Export the jobs again, to a second file")
            var files = [Scene.jobFile, "second.json"]
            if !losesServer {
                try await scene.exportJobs(to: files[1])
            } else if try await !scene.tryToExportJobs(to: files[1]) {
                files.removeLast()
            }

            try steps.read("4. Wait for the length of [a pause](Pauses.md) under the *old* settings, and for at least 5 s")
            // Every pause is longer than `maxTTL`.
            try await Task.sleep(for: .seconds(max(scene.settings.maxTTLSeconds, 5)))

            try steps.read("5. Change the setting everywhere")
            scene.settings = new
            try steps.read("6. Import each exported file, using the new settings")
            for file in files { try await scene.importJobs(from: file) }
            try steps.read("7. Start the clients")
        }

        /// Changes the settings in a scene in which a node loses writes.
        private func change(_ old: SceneSettings, to new: SceneSettings, on site: SceneSite, losesServer: Bool = false) async throws {
            try await Scene.play(old) { scene in
                try await follow(in: scene, to: new, losesServer: losesServer) {
                    try await site.lose {
                        await scene.stopOldestService()
                        try await scene.waitForLocks()
                    }
                    await scene.killServices()
                }
                try scene.startServices()
            }
        }

        @Test(arguments: [(SceneSite.Kind.sentinel, 4, 6), (SceneSite.Kind.managedAddress, 10, 4)])
        func `change maxTTL`(kind: SceneSite.Kind, from oldSeconds: Int, to newSeconds: Int) async throws {
            try await SceneSite.with(kind) { site, settings in
                let old = SceneSettings(nodes: settings.nodes, maxTTLSeconds: oldSeconds)
                let new = SceneSettings(nodes: settings.nodes, maxTTLSeconds: newSeconds)
                try await change(old, to: new, on: site)
            }
        }

        @Test func `move from one server to three, to another prefix and back, and to a Cluster with voters`() async throws {
            try await SceneSite.with(.oneServer) { _, one in
                try await SceneSite.with(.threeServers) { _, three in
                    try await SceneSite.with(.clusterWithVoters) { _, voters in
                        try await Scene.play(one) { scene in
                            try await follow(in: scene, to: three)
                            try await scene.tempt()

                            // The former prefix is left with records that are outdated on the way back.
                            await scene.stopServices()
                            let retired = [Scene.retiredJob, SceneService.retiredJob]
                            for job in retired { try await scene.run("redlock jobs \(job) --resume") }
                            try await follow(in: scene, to: SceneSettings(nodes: three.nodes, prefix: "shop:"))
                            for job in retired { try await scene.run("redlock jobs \(job) --retire") }
                            try await scene.tempt()

                            try await follow(in: scene, to: three)
                            try await scene.tempt()
                            try await follow(in: scene, to: voters)
                            try scene.startServices()
                        }
                    }
                }
            }
        }

        @Test func `follow the doctor from a shared server to one for locks, and then to three`() async throws {
            try await withVotingFleet(5, .stock) { fleet, nodes in
                let moves = [("give locks servers of their own", [nodes[1]]), ("use 3 or 5 independent servers", Array(nodes[2...]))]
                try await Scene.play(SceneSettings(nodes: [nodes[0]], prefix: "locks:"), keeping: OtherData(on: fleet[0])) { scene in
                    for (advice, newNodes) in moves {
                        let remedies: [String]? = try await scene.settings.terminal("doctor", "--json", "--timeout=20s")["checks.remedy"]
                        let remedy = remedies?.first { $0.hasPrefix(advice) }
                        if try #require(remedy).contains("\"Change a shared setting\"") {
                            try await follow(in: scene, to: SceneSettings(nodes: newNodes, prefix: "locks:"))
                        } else {
                            try await scene.rollOut(nodes: newNodes)
                        }
                        try await scene.tempt()
                    }
                }
            }
        }

        @Test func `change the prefix of a Cluster with voters`() async throws {
            try await SceneSite.with(.clusterWithVoters) { site, old in
                try await change(old, to: SceneSettings(nodes: old.nodes, prefix: "{shop}:"), on: site)
            }
        }

        @Test func `move from a plain URL to one that fails over`() async throws {
            try await SceneSite.with(.sentinel) { site, new in
                try await change(SceneSettings(nodes: [site.servers[0].url]), to: new, on: site, losesServer: true)
            }
        }

        @Test func `change the prefix, while the only node restarts empty and a service restores only its own jobs`() async throws {
            try await SceneSite.with(.oneServer) { site, old in
                try await Scene.play(old) { scene in
                    try await follow(in: scene, to: SceneSettings(nodes: old.nodes, prefix: "shop:")) {
                        try await site.lose {}
                        try await scene.run("redlock jobs \(SceneService.job)")
                    }
                    try scene.startServices()
                }
            }
        }

        @Test func `add voters`() async throws {
            try await SceneSite.with(.cluster) { site, old in
                try await change(old, to: SceneSettings(nodes: [old.nodes[0] + "?voters=3"]), on: site)
            }
        }

        @Test func `move into a Cluster`() async throws {
            try await SceneSite.with(.managedAddress) { site, old in
                try await SceneSite.with(.cluster) { _, new in try await change(old, to: new, on: site) }
            }
        }

        @Test func `rotate the password across a failover`() async throws {
            let commands = try MarkdownArticle("Runbook.md").blocks("sh", below: "Rotate the password")
            try #require(commands.count == 2)
            try await SceneSite.with(.sentinel) { site, settings in
                func nodes(_ password: String) -> [String] { settings.nodes.map { $0.replacing("://", with: "://locks:\(password)@") } }
                func onEachServer(_ command: String) -> [String] {
                    site.servers.map { command.replacing("-h 10.0.0.1 --user admin --askpass", with: "-e -h 127.0.0.1 -p \($0.port)") }
                }
                for line in commands.flatMap(onEachServer) { try #require(line.contains("-h 127.0.0.1")) }
                for server in site.servers { try await server.obey(["ACL", "SETUSER", "locks", "on", ">PASSWORD", "~*", "&*", "+@all"]) }
                try await Scene.play(SceneSettings(nodes: nodes("PASSWORD"))) { scene in
                    for line in onEachServer(commands[0]) { try await scene.run(line) }
                    try await site.lose { try await scene.rollOut(nodes: nodes("NEWPASSWORD")) }
                    for line in onEachServer(commands[1]) { try await scene.run(line) }
                }
            }
        }

        // MARK: Shortcuts

        /// A client keeps the longer pause only if it has seen the other client (C25).
        @Test func `raising maxTTL in one client after another gives a second holder`() async throws {
            try await SceneSite.with(.managedAddress) { site, settings in
                let ledger = SceneLedger()
                let raised = try SceneSettings(nodes: settings.nodes, maxTTLSeconds: 600).client()
                func acquire(with client: Redlock, ttl: Duration? = nil) async throws {
                    try await patiently("the lock is granted") {
                        guard let lease = try? await client.acquire("x", ttl: ttl, options: .manual) else { return false }
                        ledger.record(lease)
                        return lease.isValid
                    }
                }
                try await ending(with: { await raised.shutdown() }) {
                    try await patiently("the node is admitted") { try await settings.terminal("admit", "--yes").status == 0 }
                    try await site.lose {
                        // The default TTL grows to 30 s, which is enough unless the machine stalls.
                        try await acquire(with: raised, ttl: .seconds(600))
                        // A holder that reaches the new primary in time restores its key there, so this one must not.
                        ledger.orphan("x")
                        await raised.shutdown()
                    }
                }
                let old = try settings.client()
                try await ending(with: { await old.shutdown() }) { try await acquire(with: old) }
                #expect(ledger.violations == [.secondHolder("x")])
            }
        }

        @Test func `adding voters without a copy repeats every job`() async throws {
            let repetitions = Set(Scene.jobs.map { SceneLedger.Violation.repeatedJob($0) })
            try await SceneSite.with(.cluster) { _, settings in
                try await Scene.play(settings, expecting: repetitions) { scene in
                    await scene.stopServices()
                    scene.settings.nodes[0] += "?voters=3"
                    try scene.startServices()
                }
            }
        }

        @Test func `a new prefix before leases and fencing tokens have passed gives a second holder and a falling fence`() async throws {
            let violations: Set<SceneLedger.Violation> = [.secondHolder(SceneService.keptLock), .fallingFence(SceneService.busyLock)]
            try await SceneSite.with(.oneServer) { site, settings in
                try await Scene.play(SceneSettings(nodes: settings.nodes, maxTTLSeconds: 60), expecting: violations) { scene in
                    // A real token leads the clock by a second or so, which a stall would hide.
                    try await site.servers[0].perform("INCRBY", "redlock.fence:\(SceneService.busyLock)", "600000000")
                    try await scene.exportJobs()
                    scene.settings.prefix = "shop:"
                    try await scene.importJobs()
                    try await scene.waitForLocks()
                    await scene.killServices()
                    try scene.startServices()
                }
            }
        }
    }
}
