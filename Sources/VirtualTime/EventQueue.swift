import HeapModule

/// A priority queue of scheduled events, ordered by virtual time. Simultaneous events stay in insertion order.
package struct EventQueue {
    package struct Event: Comparable {
        /// The virtual time at which the event is due, in nanoseconds.
        package let time: Int64
        fileprivate let order: UInt64
        /// The number of the simulated client process in which the event runs; nil for nodes, the network and faults.
        package let process: Int?
        package let body: () -> Void

        package static func < (x: Event, y: Event) -> Bool { (x.time, x.order) < (y.time, y.order) }
        package static func == (x: Event, y: Event) -> Bool { x.order == y.order }
    }

    private var events = Heap<Event>()
    private var nextOrder: UInt64 = 0

    package init() {}

    /// The time of the earliest event; nil if the queue is empty.
    package var nextTime: Int64? { events.min?.time }

    package mutating func push(at time: Int64, in process: Int? = nil, _ body: @escaping () -> Void) {
        events.insert(Event(time: time, order: nextOrder, process: process, body: body))
        nextOrder += 1
    }

    package mutating func pop() -> Event? { events.popMin() }
}
