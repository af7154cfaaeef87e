import RedisServers

extension Bench {
    /// PEERS: Python's Redlock libraries and redis-py's single-node lock, with 1 and 64 callers. Reference: this
    /// library.
    func peers(on fleet: RedisFleet) async throws {
        guard !isQuick else { return note("left out with --quick.") }
        show("making a Python environment")
        guard let environment = await ifPossible("the Python libraries", { try await PythonEnvironment() }) else { return }
        let redlock = try client(fleet.urls)
        for library in ["redlock-py", "pottery", "redis-py"] {
            for callers in [1, 64] {
                let nodes = library == "redis-py" ? ", one node" : ""
                let circumstances = "\(library)\(nodes), \(callers == 1 ? "one caller" : "\(callers) callers")"
                let contestants: [any Contestant] = [
                    PeerContestant(
                        name: library, concurrency: callers, environment: environment, servers: fleet.servers.map { "\($0.port)" }),
                    CycleContestant(redlock, concurrency: callers, meter: meter(fleet)),
                ]
                await ifPossible(library) {
                    let trials = try await trials(of: contestants, circumstances, turns: 3)
                    let metrics = [Metric.clientCPU, .acquireP50, .acquireP99, .rate]
                    report(circumstances, metrics, of: trials[0], to: trials[1], named: "redlock")
                }
            }
        }
    }
}
