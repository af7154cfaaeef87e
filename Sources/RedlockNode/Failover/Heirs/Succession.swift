import NIOCore
import RedlockCore

/// One client's tries to prove that a new primary is an heir. `HeirRule` has the conditions.
///
/// The new term's pause has already begun, so nothing depends on the outcome. A proof ends the pause for all clients.
/// The former primary needs a moment to follow the new one, so the tries are repeated. Confined to the node's event loop.
final class Succession {
    /// How long a temporary obstacle is not reported, because it is usual in a planned failover.
    private static let patience = Nanoseconds.seconds(1)
    private static let shortestInterval = Nanoseconds.milliseconds(10)

    /// The new term.
    private let term: Term
    private weak var keeper: TermKeeper?
    private let rule: HeirRule
    private let former: FormerPrimary
    private let access: NodeAccess
    private let timing: FailoverTiming
    private let startedAt: Instant
    /// The timer that begins the next try. While a try is under way, it ends that try if the servers stay silent.
    private var timer: Scheduled<Void>?
    /// The greatest time that the new primary has reported. Keys have expired by it, also if its clock was set back since.
    private var heirTime = Nanoseconds.zero
    private var isOver = false
    private var hasReportedPause = false

    init(to term: Term, from former: FormerPrimary, rule: HeirRule, keeper: TermKeeper) {
        self.term = term
        self.former = former
        self.rule = rule
        self.keeper = keeper
        access = keeper.follower.access
        timing = keeper.follower.timing
        startedAt = access.environment.now()
    }

    private var elapsed: Nanoseconds { access.environment.now() - startedAt }

    /// Whether a proof would still end the pause of `term`.
    private var isPending: Bool { keeper?.marker.map { $0.term == term && $0.mayBecomeHeir } ?? false }

    func begin() {
        guard !isOver else { return }
        guard isPending else { return end() }
        do {
            try rule.checkTerms()
            attempt()
        } catch {
            fail(error)
        }
    }

    /// Stops the tries, and reports nothing more.
    func cancel() {
        isOver = true
        timer.take()?.cancel()
        former.close()
    }

    private func attempt() {
        guard isPending else { return end() }
        // An examination has up to three steps.
        schedule(in: access.options.connectTimeout * 3) { $0.fail(.formerSilent) }
        keeper?.readServerTime { [weak self] time in
            guard let self, !self.isOver else { return }
            guard let time else { return self.retry() }
            self.heirTime = max(self.heirTime, time)
            self.examineFormerPrimary(after: self.heirTime)
        }
    }

    private func examineFormerPrimary(after heirTime: Nanoseconds) {
        former.examine { [weak self] finding in
            do throws(HeirObstacle) {
                let formerTime = try finding.get()
                try HeirRule.checkClocks(heirTime: heirTime, formerTime: formerTime)
                self?.declareHeir(formerTime: formerTime)
            } catch {
                self?.fail(error)
            }
        }
    }

    private func declareHeir(formerTime: Nanoseconds) {
        guard !isOver else { return }
        let command = TermMarker.command(declaringHeir: term, formerTime: formerTime, timing, prefix: access.options.keyPrefix)
        keeper?.amendMarker(with: command) { [weak self] marker in
            guard let self else { return }
            if marker == nil {
                // The new primary is at fault, and the node's status says why.
                self.retry()
            } else if self.isPending {
                self.fail(.clockUnproved)
            } else {
                self.end()
            }
        }
    }

    private func fail(_ obstacle: HeirObstacle) {
        guard !isOver else { return }
        guard isPending else { return end() }
        let isFinal = !obstacle.isTemporary || !former.canBeAsked
        if isFinal || elapsed >= Self.patience { report(obstacle) }
        if isFinal { cancel() } else { retry() }
    }

    private func retry() {
        guard !isOver else { return }
        guard elapsed < timing.longestGapBeforeHeir else { return end() }
        schedule(in: min(max(elapsed / 4, Self.shortestInterval), timing.pollInterval)) { $0.attempt() }
    }

    /// Ends the tries without a new obstacle. The keeper reports an heir itself, because any client may prove one.
    private func end() {
        guard !isOver else { return }
        cancel()
        guard !hasReportedPause, let marker = keeper?.marker, marker.origin != .heir else { return }
        keeper?.reportPause(because: marker.obstacle)
    }

    private func report(_ obstacle: HeirObstacle) {
        let stored = keeper?.marker?.obstacle
        if stored == nil || (stored != obstacle && !obstacle.mayBeOwnLimit) {
            keeper?.amendMarker(with: TermMarker.command(noting: obstacle, of: term, prefix: access.options.keyPrefix)) { _ in }
        }
        guard !hasReportedPause else { return }
        hasReportedPause = true
        keeper?.reportPause(because: obstacle)
    }

    private func schedule(in delay: Nanoseconds, _ body: @escaping (Succession) -> Void) {
        timer?.cancel()
        let bound = NIOLoopBound((succession: self, body: body), eventLoop: access.eventLoop)
        timer = access.eventLoop.scheduleTask(in: .nanoseconds(delay.count)) { bound.value.body(bound.value.succession) }
    }
}
