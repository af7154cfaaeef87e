import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Follows the runbook's procedures for independent servers, each until the servers that had the jobs are no majority.
    @Suite(.takesTurns, .long, .timeLimit(.minutes(10)))
    struct RunbookNodeTests {
        private func places(_ servers: [RedisServer]) -> [SavedJobs.Place] { servers.map { SavedJobs.Place(server: $0) } }

        @Test(arguments: [SceneSite.Kind.oneServer, .threeServers])
        func `restart every node`(kind: SceneSite.Kind) async throws {
            try await SceneSite.with(kind) { site, settings in
                try await Scene.play(settings) { scene in
                    for server in site.servers {
                        let steps = try PrintedSteps("Restart a node")
                        try steps.read("1. [Save the jobs]")
                        let jobs = try await SavedJobs.save(from: places(site.servers), in: scene)
                        try steps.read("2. Restart the node")
                        try await server.wipe()
                        try steps.read("3. Load the jobs")
                        try await jobs.load(into: places([server]))
                        try await scene.waitForVotes(steps.line("redlock status"))
                    }
                }
            }
        }

        @Test(arguments: [SceneSite.Kind.oneServer, .threeServers])
        func `replace a majority of the nodes`(kind: SceneSite.Kind) async throws {
            try await SceneSite.with(kind) { site, settings in
                try await withRedisFleet(site.servers.count / 2 + 1) { spares in
                    for spare in spares.servers { await spare.kill() }
                    try await Scene.play(settings) { scene in
                        var servers = site.servers
                        for (index, spare) in spares.servers.enumerated() {
                            let steps = try PrintedSteps("Replace a node")
                            try steps.read("1. [Save the jobs]")
                            let jobs = try await SavedJobs.save(from: places(servers), in: scene)
                            try steps.read("stop the old node for good")
                            await servers[index].kill()
                            try steps.read("2. Start the new node")
                            try await spare.restart()
                            try steps.read("3. Load the jobs")
                            try await jobs.load(into: places([spare]))
                            try steps.read("update the settings of all clients, one after another")
                            servers[index] = spare
                            try await scene.rollOut(nodes: servers.map(\.url))
                            try steps.read("5. Wait until the new node votes")
                            try await scene.waitForVotes("redlock status")
                        }
                    }
                }
            }
        }

        @Test func `add two nodes, and remove the first`() async throws {
            let steps = try PrintedSteps("Add or remove a node")
            try steps.read("To add a node, start it, [copy the jobs]")
            try steps.read("wait until its quarantine is over, and then update the clients")
            try steps.read("To remove a node, update the clients and then stop it")
            try steps.read("wait for 2 s")
            try await withRedisFleet(3) { fleet in
                try await fleet[0].admit()
                try await Scene.play(SceneSettings(nodes: [fleet[0].url])) { scene in
                    for index in 1...2 {
                        let jobs = try await SavedJobs.save(from: places(Array(fleet.servers[..<index])), in: scene)
                        try await jobs.load(into: places([fleet[index]]))
                        try await scene.waitForVotes("redlock status --node \(fleet[index].url)")
                        try await scene.rollOut(nodes: Array(fleet.urls[...index]))
                        try await Task.sleep(for: .seconds(2))
                    }
                    try await scene.rollOut(nodes: Array(fleet.urls[1...]))
                    await fleet[0].kill()
                }
            }
        }
    }
}
