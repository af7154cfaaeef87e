import Foundation
import Synchronization

/// A counting semaphore for the suites that have the trait ``TakesTurns``.
final class Turns: Sendable {
    private static let cores = ProcessInfo.processInfo.activeProcessorCount
    /// Suites without servers keep a core busy, and get half of the machine.
    private static let computing = Turns(count: max(1, cores / 2))
    /// A chaos run has a dozen busy processes. Two of them would keep the clients of all other tests from their timers.
    private static let chaos = Turns(count: 1)
    /// The other suites with servers mostly wait. More of them would come near the usual limit of open files.
    private static let waiting = Turns(count: min(2 * cores, 4))

    static func of(target: String) -> Turns {
        switch target {
        case "RedlockChaosIntegrationTests": chaos
        case "RedlockCLITests", "RedlockIntegrationTests", "RedlockNodeIntegrationTests": waiting
        default: computing
        }
    }

    private struct Waiter {
        let timeLimit: Duration
        let continuation: CheckedContinuation<Void, Never>
    }

    private struct State {
        var free: Int
        /// Sorted by time limit.
        var waiters: [Waiter] = []
    }

    private let state: Mutex<State>

    init(count: Int) { state = Mutex(State(free: count)) }

    /// Waits for a turn. Suites with long time limits come first, so that no slow one runs alone at the end.
    func begin(timeLimit: Duration?) async {
        await withCheckedContinuation { continuation in
            let waiter = Waiter(timeLimit: timeLimit ?? .zero, continuation: continuation)
            state.withLock { state in
                let place = state.waiters.count { $0.timeLimit < waiter.timeLimit }
                state.waiters.insert(waiter, at: place)
            }
            admitNext()
        }
    }

    func end() {
        state.withLock { $0.free += 1 }
        admitNext()
    }

    private func admitNext() {
        let next: Waiter? = state.withLock { state in
            guard state.free > 0, let next = state.waiters.popLast() else { return nil }
            state.free -= 1
            return next
        }
        next?.continuation.resume()
    }
}
