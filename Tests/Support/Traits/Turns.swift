import Foundation
import Synchronization

/// Decides when each suite with the trait ``TakesTurns`` begins.
final class Turns: Sendable {
    static let shared = Turns()

    /// What a suite needs of the machine.
    enum Load {
        /// No servers, and one busy core.
        case computing
        /// Real servers, for which the suite mostly waits.
        case servers
        /// A dozen busy processes.
        case chaos
        /// The whole test process.
        case alone

        init(ofTarget target: String) {
            switch target {
            case "RedlockChaosIntegrationTests": self = .chaos
            case "RedlockCLITests", "RedlockIntegrationTests", "RedlockNodeIntegrationTests": self = .servers
            default: self = .computing
            }
        }
    }

    private static let cores = ProcessInfo.processInfo.activeProcessorCount

    private struct Waiter {
        let load: Load
        let timeLimit: Duration
        let continuation: CheckedContinuation<Void, Never>
    }

    private struct State {
        var running: [Load] = []
        /// Sorted by time limit, longest first, so that no slow suite begins near the end.
        var waiters: [Waiter] = []

        func hasRoom(for load: Load) -> Bool {
            guard !running.contains(.alone) else { return false }
            let alike = running.count { $0 == load }
            switch load {
            // Half of the cores stay free for clients whose leases run in real time.
            case .computing: return alike < (alike == running.count ? Turns.cores : max(1, Turns.cores / 2))
            // More would come near the usual limit of open files.
            case .servers: return alike < min(2 * Turns.cores, 4)
            // The long chaos runs load the machine for minutes, which the timeouts of other suites do not outlast.
            case .chaos: return alike == 0 && !(LongChecks.areEnabled && isUnfinished(.servers))
            case .alone: return running.isEmpty && waiters.allSatisfy { $0.load == .alone }
            }
        }

        private func isUnfinished(_ load: Load) -> Bool { running.contains(load) || waiters.contains { $0.load == load } }

        mutating func admitNext() -> Waiter? {
            guard let index = waiters.firstIndex(where: { hasRoom(for: $0.load) }) else { return nil }
            running.append(waiters[index].load)
            return waiters.remove(at: index)
        }
    }

    private let state = Mutex(State())

    func begin(_ load: Load, timeLimit: Duration?) async {
        await withCheckedContinuation { continuation in
            let waiter = Waiter(load: load, timeLimit: timeLimit ?? .zero, continuation: continuation)
            state.withLock { state in
                let place = state.waiters.count { $0.timeLimit >= waiter.timeLimit }
                state.waiters.insert(waiter, at: place)
            }
            admitWaiters()
        }
    }

    func end(_ load: Load) {
        state.withLock { state in
            if let index = state.running.firstIndex(of: load) { state.running.remove(at: index) }
        }
        admitWaiters()
    }

    private func admitWaiters() {
        while let next = state.withLock({ $0.admitNext() }) { next.continuation.resume() }
    }
}
