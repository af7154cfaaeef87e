import NIOCore
import NIOPosix
import Synchronization

/// A thread for the event loop of a lane. Code that blocks the loops that all users of SwiftNIO share then costs no lease.
///
/// A process has as many of them as the machine has cores, and at least 8. More lanes than that share them. Threads never end, because a
/// late answer to a name lookup, or a task with the client's executor, may still need them.
final class CoordinatorThread: Sendable {
    /// 64 clients that wanted the same lock were up to a third slower with a thread for each.
    private static let most = max(System.coreCount, 8)

    private struct Thread {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        var coordinators = 0
    }
    private static let all = Mutex<[Thread]>([])

    let eventLoop: any EventLoop
    private let index: Int

    init() {
        (eventLoop, index) = Self.all.withLock { all in
            if all.count < Self.most, all.allSatisfy({ $0.coordinators > 0 }) { all.append(Thread()) }
            let index = all.indices.min { all[$0].coordinators < all[$1].coordinators } ?? 0
            all[index].coordinators += 1
            return (all[index].group.next(), index)
        }
    }

    deinit { Self.all.withLock { $0[index].coordinators -= 1 } }
}
