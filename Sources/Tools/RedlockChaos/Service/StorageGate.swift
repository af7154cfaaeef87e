import FaultyLinks
import Synchronization

/// Stops each request on its way to the storage, and tells under which locks it was sent.
///
/// The harness hears of a grant later than the holder does, which may have read and written by then. A holder whose request has been
/// stopped waits for the harness, so even the shortest hold can be aimed at.
final class StorageGate: Sendable {
    struct Arrival: Sendable {
        let copy: Int
        let request: HeldRequest
        /// The exclusive locks that the copy holds.
        var holdings: [LockWatch.Holding] = []
    }

    private let links: [FaultLink]
    private let watch: LockWatch
    private let waiting = Mutex<[Arrival]>([])

    init(_ links: [FaultLink], watch: LockWatch) async {
        self.links = links
        self.watch = watch
        for (copy, link) in links.enumerated() {
            await link.intercept { request in self.waiting.withLock { $0.append(Arrival(copy: copy, request: request)) } }
        }
    }

    /// The requests that have come since the last call, in their order. The caller must deliver them.
    func takeArrivals() async -> [Arrival] {
        let arrivals = waiting.withLock { exchange(&$0, with: []) }
        guard !arrivals.isEmpty else { return [] }
        let holdings = Dictionary(grouping: await watch.currentHoldings(), by: \.copy)
        return arrivals.map { Arrival(copy: $0.copy, request: $0.request, holdings: holdings[$0.copy] ?? []) }
    }

    /// Delivers all requests that still wait, and stops no more.
    func remove() async {
        for link in links { await link.stopIntercepting() }
    }
}
