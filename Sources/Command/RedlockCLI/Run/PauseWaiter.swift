import CommandOutput
import Redlock
import RedlockCore
import Synchronization

/// Lets `redlock run` wait through the pause of nodes that have started or failed over, and tells its user so.
///
/// A pause has a known end, and a nightly job has no second chance. On a node that fails over, the job itself may even begin
/// the pause, hours after the failover. Other outages get only the usual wait. The pause after an eviction or a flush starts
/// again with each loss, so a run waits through only one of those, or cron's processes would pile up.
final class PauseWaiter: Sendable {
    private let redlock: Redlock
    /// How long one call waits while too few nodes vote.
    private let usualWait: Duration
    /// Whether to wait for the end of a pause however long it is.
    private let waitsThroughPauses: Bool
    /// Whether only the wait through a pause is announced, because it alone can exceed the usual wait.
    private let isQuiet: Bool
    private let isAnnounced = Atomic(false)
    /// Whether a call was repeated although no pause was seen, because one may have ended just before its error.
    private let hasRetriedBlindly = Atomic(false)
    /// When the wait for a server that has lost keys ends; nil until there is such a wait.
    private let keyLossDeadline = Mutex<ContinuousClock.Instant?>(nil)

    private static let pollInterval = Duration.milliseconds(200)
    /// The interval at which a long wait for the lock looks for an outage. A thousand processes may be waiting.
    private static let longestPollInterval = Duration.seconds(2)

    init(_ request: RunRequest, for redlock: Redlock) {
        self.redlock = redlock
        usualWait = request.usualWaitForNodes
        waitsThroughPauses = request.waitsThroughPauses
        isQuiet = request.command.quiet
    }

    /// Whether the user was told of a pause, and locks still cannot be taken.
    var isWaiting: Bool { isAnnounced.load(ordering: .relaxed) && redlock.outage != nil }

    /// Whether the run has given up because a server keeps losing keys. No longer wait would help then.
    var hasSeenPauseRecur: Bool { keyLossDeadline.withLock { $0.map { .now > $0 } ?? false } }

    /// Announces a pause while the lock's client is in its usual wait. Runs until then, or until it is
    /// cancelled.
    func announceEarly() async {
        var interval = Self.pollInterval
        while !isAnnounced.load(ordering: .relaxed), await sleep(for: interval) {
            interval = min(interval * 5 / 4, Self.longestPollInterval)
            guard redlock.outage != nil else { continue }
            guard let incident = await redlock.currentIncident(), let left = incident.pauseLeft, !Task.isCancelled else { continue }
            let waitsToEnd = waitsThroughPauses || left.duration <= usualWait
            // The error of a call that gives up at once says it all.
            let givesUp = !waitsToEnd && incident.isPauseSettled
            if waitsThroughPauses || !isQuiet && !givesUp { announce(incident, left: left, waitsToEnd: waitsToEnd) }
        }
    }

    /// Waits for the end of a pause, after a call has failed with `error`.
    ///
    /// - Returns: whether to repeat the call. False if the error has another cause, or the task was cancelled.
    func outlastPause(after error: RedlockError) async -> Bool {
        guard waitsThroughPauses, error.code == .unreachable else { return false }
        var sawPause = error.retryAfter != nil
        while let incident = await redlock.currentIncident(), let left = incident.pauseLeft {
            if incident.mayRecur, hasOutlastedOnePause(left: left) { return false }
            announce(incident, left: left, waitsToEnd: true)
            sawPause = true
            guard await sleep(for: Self.pollInterval) else { return false }
        }
        if sawPause { return true }
        let mayHaveJustEnded = redlock.outage == nil && error.nodes.contains { $0.outcome == .notAsked }
        return mayHaveJustEnded && !hasRetriedBlindly.exchange(true, ordering: .relaxed)
    }

    /// Whether the first pause for lost keys should be over by now. The usual wait is added, because a burst of evictions takes a while.
    private func hasOutlastedOnePause(left: Nanoseconds) -> Bool {
        keyLossDeadline.withLock { $0 = $0 ?? .now + left.duration + usualWait }
        return hasSeenPauseRecur
    }

    private func announce(_ incident: Incident, left: Nanoseconds, waitsToEnd: Bool) {
        guard !isAnnounced.exchange(true, ordering: .relaxed) else { return }
        let remaining = left.duration.countdown
        let wait = waitsToEnd ? remaining : "at most \(usualWait.text) of \(remaining)"
        // A quiet run is cron's, whose servers are not new.
        let shortcut = isQuiet || !waitsToEnd ? nil : incident.shortcut
        RunMessages.log("waiting \(wait), because \(incident.cause)\(shortcut.map { "; \($0)" } ?? "")")
    }

    /// Returns false if the task was cancelled meanwhile. `Task.sleep` needs another thread, and would block the main
    /// thread while the system refuses one.
    private func sleep(for interval: Duration) async -> Bool {
        await withCheckedContinuation { continuation in MainThreadExecutor.shared.after(interval) { continuation.resume() } }
        return !Task.isCancelled
    }
}
