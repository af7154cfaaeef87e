import NIOCore
import NIOPosix
import Synchronization

/// A dedicated event-loop thread for a coordinator, so that code that blocks SwiftNIO's shared loops cannot cost a lease.
///
/// Coordinators share threads once their number exceeds `threadLimit`. Threads never end, because a
/// late answer to a name lookup, or a task with the client's executor, may still need them.
final class CoordinatorThread: Sendable {
    /// The most threads that a process starts. With a thread each, many clients that contend for one lock would lose
    /// time in thread switches.
    private static let threadLimit = max(System.coreCount, 8)

    private struct Thread {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        var coordinators = 0
    }
    private static let all = Mutex<[Thread]>([])

    let eventLoop: any EventLoop
    private let index: Int

    init() {
        let leastUsed = Self.all.withLock { all in
            if all.count < Self.threadLimit, all.allSatisfy({ $0.coordinators > 0 }) { all.append(Thread()) }
            let index = all.indices.min { all[$0].coordinators < all[$1].coordinators } ?? 0
            all[index].coordinators += 1
            return (eventLoop: all[index].group.next(), index: index)
        }
        eventLoop = leastUsed.eventLoop
        index = leastUsed.index
    }

    deinit { Self.all.withLock { $0[index].coordinators -= 1 } }
}
