import DequeModule
import RedlockCore

/// Randomizes, from a test's seed, the order of ready tasks and of simultaneous deliveries on different connections.
final class Shuffler {
    /// One direction of a connection. Deliveries on the same link keep their order, as with TCP.
    final class Link {
        fileprivate var deliveries = Deque<() -> Void>()
    }

    private var random: Jitter
    /// The links that have pending deliveries.
    private var busyLinks: [Link] = []

    init(seed: UInt64) { random = Jitter(seed: seed) }

    /// Draws a random index below `count`, which must be positive.
    func index(below count: Int) -> Int { Int(random.next() % UInt64(count)) }

    /// Queues `delivery` behind the pending deliveries of `link`.
    func send(over link: Link, _ delivery: @escaping () -> Void) {
        if link.deliveries.isEmpty { busyLinks.append(link) }
        link.deliveries.append(delivery)
    }

    /// Runs the oldest pending delivery of a random link. Returns false if no delivery is pending.
    func deliverNext() -> Bool {
        guard !busyLinks.isEmpty else { return false }
        let index = index(below: busyLinks.count)
        let delivery = busyLinks[index].deliveries.popFirst()
        if busyLinks[index].deliveries.isEmpty { busyLinks.remove(at: index) }
        delivery?()
        return true
    }
}
