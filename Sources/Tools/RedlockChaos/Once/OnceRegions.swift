import FaultyLinks
import NIOCore
import RedisServers

/// The distances of `redlock-chaos once`: each server is in a region of its own, and each process is beside one server.
struct OnceRegions {
    /// For each process, the URLs of the servers. Its own comes first, because clients need not agree on an order.
    private(set) var urls: [[String]]
    private var proxy: FaultProxy?

    /// - Parameter setting: the case. Without a round trip, all processes connect to the servers directly.
    init(for setting: OnceResult, on fleet: RedisFleet) async throws {
        urls = Array(repeating: fleet.urls, count: setting.processes)
        guard setting.roundTripMs > 0 else { return }
        let proxy = try await FaultProxy(clients: setting.processes, nodePorts: fleet.servers.map(\.port))
        self.proxy = proxy
        let distance = LinkCondition(delay: .microseconds(Int64(setting.roundTripMs) * 500))
        for process in urls.indices {
            // The first servers are the dead ones, and processes beside the others tie most often.
            let own = (setting.dead + process) % fleet.urls.count
            for link in proxy.links[process] { await link.begin(0, distance) }
            var distant = proxy.urls(for: process)
            distant.remove(at: own)
            urls[process] = [fleet.urls[own]] + distant
        }
    }

    func stop() async { await proxy?.stop() }
}
