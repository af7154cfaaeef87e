import DequeModule
import RedlockCore

/// Randomizes, from a test's seed, the order of ready tasks and of simultaneous deliveries on different connections.
final class Shuffler {
    /// One direction of a connection. Deliveries on the same link keep their order, as with TCP.
    final class Link {
        fileprivate var deliveries = Deque<() -> Void>()
    }

    private var random: Jitter
    /// The connections, one entry for each direction, on which messages are waiting to be delivered.
    private var busyLinks: [Link] = []

    init(seed: UInt64) { random = Jitter(seed: seed) }

    /// Draws a random index below `count`, which must be positive.
    func index(below count: Int) -> Int { Int(random.next() % UInt64(count)) }

    /// Queues the delivery of a message behind those that are already waiting on `link`.
    func send(over link: Link, _ delivery: @escaping () -> Void) {
        if link.deliveries.isEmpty { busyLinks.append(link) }
        link.deliveries.append(delivery)
    }

    /// Delivers the oldest message of a random `Link` on which any are waiting. Returns false if there is none.
    func deliverNext() -> Bool {
        guard !busyLinks.isEmpty else { return false }
        let index = index(below: busyLinks.count)
        let delivery = busyLinks[index].deliveries.popFirst()
        if busyLinks[index].deliveries.isEmpty { busyLinks.remove(at: index) }
        delivery?()
        return true
    }
}
