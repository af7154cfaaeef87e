import DequeModule
import RedlockCore

/// Chooses the order of what is ready at the same instant, for a test with a seed: tasks, and bytes on different connections.
final class Shuffler {
    /// One direction of a connection. Its deliveries keep their order.
    final class Link {
        fileprivate var deliveries = Deque<() -> Void>()
    }

    private var random: Jitter
    private var busyLinks: [Link] = []

    init(seed: UInt64) { random = Jitter(seed: seed) }

    /// A random index below `count`, which must be positive.
    func index(below count: Int) -> Int { Int(random.next() % UInt64(count)) }

    func send(over link: Link, _ delivery: @escaping () -> Void) {
        if link.deliveries.isEmpty { busyLinks.append(link) }
        link.deliveries.append(delivery)
    }

    /// Makes the next delivery of a random link. Returns false if there is none.
    func deliverNext() -> Bool {
        guard !busyLinks.isEmpty else { return false }
        let index = index(below: busyLinks.count)
        let delivery = busyLinks[index].deliveries.popFirst()
        if busyLinks[index].deliveries.isEmpty { busyLinks.remove(at: index) }
        delivery?()
        return true
    }
}
