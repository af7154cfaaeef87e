import RedisServers
import RedlockCore

extension Bench {
    /// W14: the time and the peak memory of `redlock list` with 200,000 locks. Reference: a plain scan of the same keys.
    func listing() async throws {
        let count = 200_000
        let circumstances = "list of \(Quantity.grouped(Double(count))) locks"
        guard let command = await ifPossible("redlock list", { try ListContestant.findCommand() }) else { return }
        // New servers, because the keys of other workloads would be listed, too.
        try await withRedisFleet { fleet in
            show("\(circumstances): storing them")
            for server in fleet.servers { try await store(count, on: server) }
            let contestants: [any Contestant] = [
                ListContestant(command: command, urls: fleet.urls, locks: count),
                ScanContestant(ports: fleet.servers.map(\.port), locks: count),
            ]
            let trials = try await trials(of: contestants, circumstances, turns: isQuick ? 1 : 3, warmUp: nil)
            report(circumstances, [.elapsed], of: trials[0], to: trials[1], named: "plain scan")
            report(circumstances, [.peakMemory], of: trials[0])
        }
    }

    /// Admits a server, and stores `count` locks on it that last for an hour, each with a token of its own.
    private func store(_ count: Int, on server: RedisServer) async throws {
        try await server.admit()
        let script = """
            for index = 1, \(count) do
              redis.call('SET', 'bench/listed/' .. index, string.format('%0\(LockToken.wireLength)x', index), 'EX', 3600)
            end
            """
        try await server.perform(["EVAL", script, "0"], seconds: 60)
    }
}
