import CommandOutput
import Redlock
import RedlockCore
import RedlockNode
import Synchronization

/// Lets `redlock run` wait through the pause of nodes that fail over (Protocol.md#nodes-that-fail-over).
///
/// A pause begins when the first client finds a new primary. For a nightly job, that client is the job itself, even
/// hours after the failover, so the job would fail once after every failover. Other outages have no known end, and get
/// only the usual wait.
final class PauseWaiter: Sendable {
    /// The time until the pauses of enough nodes are over for a quorum. Zero if a quorum votes.
    private struct Pause {
        var remaining = Duration.zero
        /// The message that names the paused node that `redlock run` waits for, and the reason for its pause.
        var explanation = ""
    }

    private let deployment: Deployment
    private let redlock: Redlock
    private let isAnnounced = Atomic(false)
    /// Whether a call was repeated although no pause was seen, because one may have ended just after the call.
    private let hasRetriedBlindly = Atomic(false)

    private static let pollInterval = Duration.milliseconds(200)
    /// How much later than this type's own connections the lock's client may learn that a pause is over.
    private static let longestLag = Nanoseconds.seconds(3)

    init(_ deployment: Deployment, for redlock: Redlock) {
        self.deployment = deployment
        self.redlock = redlock
    }

    /// Whether the user was told of a pause, and locks still cannot be taken.
    var isWaiting: Bool { isAnnounced.load(ordering: .relaxed) && redlock.outage != nil }

    /// Announces a pause while the lock's client is still in its usual wait. Runs until then, or until it is cancelled.
    func announceEarly() async {
        // The nodes are asked only during an outage, so that a normal run opens no further connections.
        repeat {
            guard await sleep() else { return }
        } while redlock.outage == nil
        let nodes = NodeConnections(deployment)
        repeat {
            if let pause = await pause(on: nodes), pause.remaining > .zero, !Task.isCancelled {
                announce(pause)
                return
            }
        } while await sleep()
    }

    /// Waits for the end of a pause, after a call has failed because too few nodes vote.
    ///
    /// - Returns: whether to repeat the call. False if the outage has another cause, or the task was cancelled.
    func outlastPause() async -> Bool {
        let nodes = NodeConnections(deployment)
        var sawPause = false
        var giveUpAt = BootClock.now() + Self.longestLag
        while redlock.outage != nil {
            guard let pause = await pause(on: nodes) else { return sawPause }
            if pause.remaining > .zero {
                announce(pause)
                sawPause = true
                giveUpAt = BootClock.now() + Self.longestLag
            }
            guard BootClock.now() < giveUpAt else { return sawPause }
            guard await sleep() else { return false }
        }
        return sawPause || !hasRetriedBlindly.exchange(true, ordering: .relaxed)
    }

    /// Reads the nodes' pauses; nil if too few nodes would vote even after them.
    private func pause(on nodes: NodeConnections) async -> Pause? {
        let responses = await nodes.query { _, _ in }
        let pauses = zip(deployment.nodes, responses).compactMap { node, response -> Pause? in
            guard response.fault == nil, let status = response.votingStatus else { return nil }
            guard let remaining = status.pause else { return status.quarantine == nil ? Pause() : nil }
            let cause = PauseCause.explanation(isFirstUse: status.isFirstUse)
            return Pause(remaining: remaining, explanation: "\(node) is paused: \(cause)")
        }
        return pauses.sorted { $0.remaining < $1.remaining }.dropFirst(deployment.quorum - 1).first
    }

    private func announce(_ pause: Pause) {
        guard !isAnnounced.exchange(true, ordering: .relaxed) else { return }
        RunMessages.log("waiting \(pause.remaining.countdown), because \(pause.explanation)")
    }

    /// Sleeps for one poll interval. Returns false if the task was cancelled.
    private func sleep() async -> Bool { (try? await Task.sleep(for: Self.pollInterval)) != nil }
}
