import RedlockCore
import Synchronization

// Waiting for a release, for `redlock run`. A client resends a release that the nodes have missed or rejected, but only
// while its process lives.

extension Lease {
    private static let releasePollInterval = Nanoseconds.milliseconds(20)

    /// Whether the replies to the release have shown that a lock of this lease was gone, although the lease seemed valid.
    package var wasMissingAtRelease: Bool { recordMissingAtRelease != nil }

    /// Waits until so many nodes have confirmed the release of this lease that its keys block no quorum.
    ///
    /// - Returns: false if `limit` passes first, or the task is cancelled.
    package func waitForConfirmedRelease(within limit: Duration) async -> Bool {
        let giveUpAt = runtime.now + Nanoseconds(limit)
        for record in records {
            while await hasUnconfirmedRelease(record) {
                guard runtime.now < giveUpAt, !Task.isCancelled else { return false }
                await runtime.sleep(until: runtime.now + Self.releasePollInterval)
            }
        }
        return true
    }

    private func hasUnconfirmedRelease(_ record: LeaseRecord) async -> Bool {
        await withCheckedContinuation { continuation in
            record.coordinator.onLoop { _ in
                continuation.resume(returning: record.loopState.releases.contains { $0.wasHeld && !$0.isConfirmed })
            }
        }
    }
}
