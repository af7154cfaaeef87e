import CommandOutput
import Foundation
import Logging
import RedisServers
import Redlock
import RedlockNode
import Synchronization

/// The workload of `redlock-chaos crowd`: many clients that request locks at once, as separate processes or in this
/// one.
extension CrowdCommand {
    /// Lets every client acquire and release a lock, and measures the time and the connections that this takes. With
    /// `together`, all clients request the same lock.
    func gather(_ fleet: RedisFleet, together: Bool, _ progress: ProgressLine) async throws -> CrowdResult.Part {
        let clients = clients
        let show = { @Sendable (obtained: Int) in
            progress.show("\(together ? "one lock" : "different locks"): \(obtained) of \(clients) clients got it")
        }
        let before = try await connections(to: fleet)
        let start = ContinuousClock.now
        let outcomes = try await oneProcess ? runClients(fleet, together, show) : runProcesses(fleet, together, show)
        let time = ContinuousClock.now - start
        // Do not count the connection to each server that this second measurement opens.
        let made = try await connections(to: fleet) - before - fleet.servers.count
        return CrowdResult.Part(
            obtained: outcomes.count { $0 == Self.obtained }, seconds: (time / .milliseconds(1)).rounded() / 1_000,
            connections: (Double(made) / Double(clients * fleet.servers.count) * 100).rounded() / 100,
            failures: outcomes.filter { $0 != Self.obtained }.reduce(into: [:]) { $0[$1, default: 0] += 1 })
    }

    private static let obtained = "obtained"

    /// The total number of connections that the servers have accepted since they started.
    private func connections(to fleet: RedisFleet) async throws -> Int {
        try await concurrently(fleet.servers) { server in
            ServerInfo(try await server.cli("INFO", "stats"))["total_connections_received"].flatMap { Int($0) } ?? 0
        }.reduce(0, +)
    }

    /// A shell script that starts all client processes, so that they end together with that one shell.
    private static let script = """
        client=0
        while [ "$client" -lt "$1" ]; do
            client=$((client + 1))
            "$0" run "lock${3:+-$client}" --wait "$2" -- echo \(obtained) &
        done
        wait
        """

    private func runProcesses(_ fleet: RedisFleet, _ together: Bool, _ progress: (Int) -> Void) async throws -> [String] {
        let log = "\(fleet[0].directoryPath)/crowd-\(together).log"
        let shell = try GuardedProcess(
            "/bin/sh", ["-c", Self.script, program, "\(clients)", "\(wait.milliseconds)ms", together ? "" : "different"],
            variables: ["REDLOCK_NODES": fleet.urls.joined(separator: ",")], log: log)
        func lines() -> [String] {
            let text = FileManager.default.contents(atPath: log).map { String(decoding: $0, as: UTF8.self) } ?? ""
            return text.split(separator: "\n").map(String.init)
        }
        while await !shell.waitUntilGone(seconds: 0.5) { progress(lines().count { $0 == Self.obtained }) }
        // Drop the indented details about single nodes, and mask numbers so that equal causes are counted together.
        return lines().filter { !$0.hasPrefix("redlock:  ") }.map { $0.replacing(/[0-9]+/, with: "N") }
    }

    private func runClients(_ fleet: RedisFleet, _ together: Bool, _ progress: @escaping @Sendable (Int) -> Void) async throws -> [String] {
        var configuration = RedlockConfiguration(nodes: fleet.urls)
        configuration.waiting = wait
        let all = try (0..<clients).map { _ in try Redlock(configuration: configuration, logger: .silent) }
        let obtained = Atomic(0)
        let outcomes = await concurrently(Array(all.enumerated())) { (number, client) async -> String in
            do throws(RedlockError) {
                await (try await client.acquire(together ? "lock" : "lock-\(number)", ttl: .seconds(30), options: .manual)).release()
            } catch {
                return error.message.replacing(/[0-9]+/, with: "N")
            }
            progress(obtained.add(1, ordering: .relaxed).newValue)
            return Self.obtained
        }
        await concurrently(all) { await $0.shutdown() }
        return outcomes
    }
}
