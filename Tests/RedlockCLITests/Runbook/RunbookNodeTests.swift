import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// Follows the runbook's procedures for independent servers, each until the servers that had the jobs are no majority.
    @Suite(.takesTurns, .long, .timeLimit(.minutes(10)))
    struct RunbookNodeTests {
        @Test(arguments: [1, 3])
        func `restart and then kill every node, with the manual's configuration`(count: Int) async throws {
            let lines = try #require(MarkdownArticle("DeployingNodes.md").blocks("").first).split(separator: "\n").map(String.init)
            try await withVotingFleet(count, .init(extra: lines), login: "locks:PASSWORD@") { fleet, nodes in
                try await Scene.play(SceneSettings(nodes: nodes), keeping: OtherData(on: fleet[0], login: "locks:PASSWORD@")) { scene in
                    // A running service would restore its jobs by itself.
                    await scene.stopServices()
                    for signal in [SIGTERM, SIGKILL] {
                        for server in fleet.servers {
                            let steps = try PrintedSteps("Restart a node")
                            try steps.read("2. Restart the node")
                            try await server.shutDown(by: signal)
                            try await server.restart()
                            try await scene.waitForVotes(steps.line("redlock status"))
                        }
                    }
                    try scene.startServices()
                }
            }
        }

        @Test(arguments: [true, false])
        func `restart the only node, which has no append-only file`(hasSnapshots: Bool) async throws {
            try await withVotingFleet(1, hasSnapshots ? .stock : .init()) { fleet, nodes in
                try await Scene.play(SceneSettings(nodes: nodes), keeping: hasSnapshots ? OtherData(on: fleet[0]) : nil) { scene in
                    await scene.stopServices()
                    let steps = try PrintedSteps("Restart a node")
                    try steps.read("1. If nothing saves the jobs")
                    if !hasSnapshots { try await scene.exportJobs() }
                    try steps.read("2. Restart the node with its files, and with `dir` and `appendonly` unchanged")
                    try await fleet[0].restartFromFile()
                    try steps.read("3. Import any exported jobs")
                    if !hasSnapshots { try await scene.importJobs() }
                    try scene.startServices()
                    try await scene.waitForVotes(steps.line("redlock status"))
                }
            }
        }

        @Test func `turn on persistence on the only node, and kill it`() async throws {
            try await withVotingFleet(1, .stock) { fleet, nodes in
                try await Scene.play(SceneSettings(nodes: nodes), keeping: OtherData(on: fleet[0])) { scene in
                    try await fleet[0].turnOnPersistence()
                    await scene.stopServices()
                    try await fleet[0].restartFromFile(after: SIGKILL)
                    try scene.startServices()
                }
            }
        }

        @Test func `a node was a replica, and has an outdated snapshot from that time`() async throws {
            try await withRedisFleet(2, .stock) { fleet in
                let (former, node) = (fleet[0], fleet[1])
                try await former.admit()
                try await OtherData(on: former).store()
                try await Scene.play(SceneSettings(nodes: [former.url])) { scene in
                    await scene.stopServices()
                    try await scene.run("redlock jobs \(Scene.retiredJob) --resume")
                    try await node.replicate(former)
                    try await node.waitUntilSynced(with: former)
                    try await scene.run("redlock jobs \(Scene.retiredJob) --retire")
                    try await node.waitUntilSynced(with: former)
                    try await node.promoteToPrimary()
                    scene.settings.nodes = [node.url]

                    let steps = try PrintedSteps("A node was a replica")
                    try steps.read("1. [Export the jobs]")
                    try await scene.exportJobs()
                    try steps.read("stop the former primary for good")
                    await former.kill()
                    try steps.read("3. Wait for `maxTTL`")
                    try await Task.sleep(for: .seconds(scene.settings.maxTTLSeconds))
                    try steps.read("and restart it")
                    try await node.restart()
                    let outdated = try await node.cli("GET", "redlock.job:\(Scene.retiredJob)")
                    #expect(outdated.hasPrefix("redlock.job") && !outdated.contains("retired=1"))
                    try steps.read("5. Import the jobs")
                    try await scene.importJobs()
                    try scene.startServices()
                }
                try await OtherData(on: node).expectAfterRestart()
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
                            try steps.read("1. [Export the jobs]")
                            try await scene.exportJobs()
                            try steps.read("stop the old node for good")
                            await servers[index].kill()
                            try steps.read("2. Start the new node")
                            try await spare.restart()
                            try steps.read("3. Import the jobs with the new list of nodes")
                            servers[index] = spare
                            try await scene.importJobs(nodes: servers.map(\.url))
                            try steps.read("update the settings of all clients, one after another")
                            try await scene.rollOut(nodes: servers.map(\.url))
                            try steps.read("5. Wait until the new node votes")
                            try await scene.waitForVotes("redlock status")
                        }
                    }
                }
            }
        }

        @Test func `replace the only node, which holds other data`() async throws {
            try await withRedisFleet(2, .stock) { fleet in
                let (old, new) = (fleet[0], fleet[1])
                await new.kill()
                try await old.admit()
                try await OtherData(on: old).store()
                try await Scene.play(SceneSettings(nodes: [old.url])) { scene in
                    let steps = try PrintedSteps("Replace a node")
                    try steps.read("This keeps only the jobs")
                    try steps.read("give the new node a copy of [the old one's files]")
                    try await scene.exportJobs()
                    try await old.shutDown()
                    try await scene.run("cp -R '\(old.directoryPath)/data' '\(new.directoryPath)'")
                    try await new.restart()
                    try await scene.importJobs(nodes: [new.url])
                    try await scene.rollOut(nodes: [new.url])
                }
                try await OtherData(on: new).expectAfterRestart()
            }
        }

        @Test(arguments: [1, 3])
        func `repair a majority of the nodes, whose files a power loss has damaged`(count: Int) async throws {
            try await withVotingFleet(count, .init(appendonly: true)) { fleet, nodes in
                try await Scene.play(SceneSettings(nodes: nodes), keeping: OtherData(on: fleet[0])) { scene in
                    await scene.stopServices()
                    // The intact node has all jobs, even if it was too slow for one of their writes.
                    try await scene.exportJobs(to: "earlier.json")
                    try await scene.importJobs(from: "earlier.json")

                    let steps = try PrintedSteps("Repair a node")
                    try steps.read("1. Keep jobs from starting until step 3 is done")
                    let repair = try steps.line("redis-check-aof")
                    for server in fleet.servers[...(count / 2)] {
                        // The damage costs a job that only the intact node can give back.
                        if count > 1 { _ = try await server.cli("DEL", Scene.finishedJob, "redlock.job:\(Scene.finishedJob)") }
                        await server.kill()
                        let file = "\"$(find '\(server.directoryPath)' -name '*.aof')\""
                        try await scene.run("head -c 4096 /dev/zero >>\(file)")
                        try? await server.restart()
                        try await patiently("the server has refused its file") { server.pid == nil }
                        try await scene.run("echo y | " + repair.replacing("FILE", with: file))
                        try await server.restart()
                    }
                    try steps.read("3. [Export the jobs and import them]")
                    try await scene.exportJobs()
                    try await scene.importJobs()
                    try scene.startServices()
                }
            }
        }

        @Test func `add two nodes, and remove the first`() async throws {
            let steps = try PrintedSteps("Add or remove a node")
            try steps.read("To add a node, start it, [copy the jobs]")
            try steps.read("wait until its quarantine is over, and then update the clients")
            try steps.read("To remove a node, copy the jobs to the new list too, update the clients, and then stop it")
            try steps.read("A `redlock run` keeps the list with which it started, so let it end")
            try steps.read("wait for 2 s")
            try await withRedisFleet(3) { fleet in
                try await fleet[0].admit()
                try await Scene.play(SceneSettings(nodes: [fleet[0].url])) { scene in
                    for index in 1...2 {
                        try await scene.exportJobs()
                        try await scene.importJobs(nodes: Array(fleet.urls[...index]))
                        try await scene.waitForVotes("redlock status --node \(fleet[index].url)")
                        try await scene.rollOut(nodes: Array(fleet.urls[...index]))
                        try await Task.sleep(for: .seconds(2))
                    }
                    try await scene.exportJobs()
                    try await scene.importJobs(nodes: Array(fleet.urls[1...]))
                    try await scene.rollOut(nodes: Array(fleet.urls[1...]))
                    await fleet[0].kill()
                }
            }
        }
    }
}
