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
        /// The exclusive locks under which the request has a position.
        var holdings: [LockWatch.Holding] = []
    }

    private let links: [FaultLink]
    private let watch: LockWatch
    private let waiting = Mutex<[Arrival]>([])
    /// Each copy's last request that was taken.
    private let latest = Mutex<[Int: Arrival]>([:])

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
        return latest.withLock { latest in
            arrivals.map { arrival in
                var arrival = arrival
                arrival.holdings = Self.holdings(of: arrival.request, held: holdings[arrival.copy] ?? [], after: latest[arrival.copy])
                latest[arrival.copy] = arrival
                return arrival
            }
        }
    }

    /// Keeps the positions of equal holds equal, where a client does not wait for an answer, and so races with the gate.
    private static func holdings(of request: HeldRequest, held: [LockWatch.Holding], after previous: Arrival?) -> [LockWatch.Holding] {
        guard let previous, previous.request.connection == request.connection else { return held }
        // A client that says goodbye and disconnects may have released its lock before the gate looks.
        let holdings = held.isEmpty && request.isAbandoned ? previous.holdings : held
        // One request may come in two parts, such as the end of a TLS handshake and the login.
        let isSecondPart = request.followsUnanswered && Set(holdings.map(\.grant)) == Set(previous.holdings.map(\.grant))
        return isSecondPart ? [] : holdings
    }

    /// Delivers all requests that still wait, and stops no more.
    func remove() async {
        for link in links { await link.stopIntercepting() }
    }
}
