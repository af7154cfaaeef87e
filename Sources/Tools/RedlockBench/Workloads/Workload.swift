import RedisServers

/// One scenario of the benchmark, which `--only` selects by its name.
struct Workload: Sendable {
    let name, title: String
    /// Runs the scenario, and adds its figures to the report. The five servers are healthy, and must be left healthy.
    let run: @Sendable (Bench, RedisFleet) async throws -> Void

    static let all = [
        Workload(name: "W0", title: "five nodes: the default withLock, beside acquire") { try await $0.defaultCall(on: $1) },
        Workload(
            name: "ONE", title: "one node: the default withLock, beside acquire",
            run: { bench, _ in try await bench.withOneNode { try await bench.defaultCall(on: $0) } }),
        Workload(name: "W1", title: "uncontended acquire and release") { try await $0.uncontended(on: $1) },
        Workload(name: "W2", title: "fencing on and off, TLS on and off") { try await $0.fencingAndTLS(on: $1) },
        Workload(name: "W3", title: "one node paused, one dead, two dead") { try await $0.outages(on: $1) },
        Workload(
            name: "W4", title: "2 and 64 contenders for one lock, in 1, 4 and 64 clients, while nodes are down, and with other locks",
            run: { try await $0.contention(on: $1) }),
        Workload(name: "W5", title: "from a release to the next grant") { try await $0.handover(on: $1) },
        Workload(name: "W6", title: "10,000 and 100,000 leases that extend themselves") { try await $0.heldLeases(on: $1) },
        Workload(name: "W7", title: "growth with nodes, resources, lanes") { try await $0.growth(on: $1) },
        Workload(name: "W8", title: "heap allocations per cycle") { try await $0.allocations(on: $1) },
        Workload(name: "W9", title: "shared locks, two at once, permits") { try await $0.lockTypes(on: $1) },
        Workload(name: "W10", title: "withLock on a free lock, with 1 ms of delay on every link") { try await $0.networkDelay(on: $1) },
        Workload(name: "W15", title: "one busy lock: 16 to 1,000 clients, beside each --peer") { try await $0.oneBusyLock(on: $1) },
        Workload(name: "W16", title: "one overloaded lock, whose callers give up") { try await $0.overload(on: $1) },
        Workload(name: "W17", title: "one node with and without an append-only file") { bench, _ in try await bench.persistence() },
        Workload(name: "W18", title: "a server's CPU and memory for locks with new names") { bench, _ in try await bench.newNames() },
        Workload(
            name: "W19", title: "new names at the full rate on a server with 256 MB: ten minutes of locks, then pairs and permits",
            run: { bench, _ in try await bench.sustainedNewNames() }),
        Workload(name: "PEERS", title: "redlock-py, pottery, redis-py's lock, and each --peer") { try await $0.peers(on: $1) },
    ]
}
