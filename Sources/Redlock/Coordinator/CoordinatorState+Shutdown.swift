import RedlockCore
import RedlockNode
import Synchronization

/// The end of a client.
extension CoordinatorState {
    /// Refuses new work, ends all waiting, and tells holders to stop. They get time to finish, and their releases are sent.
    mutating func shutDown(within grace: Nanoseconds, _ waiter: SuspendedCall<Void>?, at now: Instant) {
        guard closing.begin(holdersFinishBy: now + grace, waiter) else { return }
        nodeGroup.end()
        coordinator.outage.withLock { $0 = RedlockError(.shutDown, "no lock can be taken, because the client was shut down") }
        for record in leases.all {
            leases.postponed.remove(record)
            step(record, .shutDown, at: now)
        }
    }

    /// Somebody shuts the event loop down before the client. Nothing can be sent any more, but everybody gets an answer.
    mutating func loopEnds() {
        tick { state in
            let now = state.environment.now()
            state.shutDown(within: .zero, nil, at: now)
            if !state.closing.isOver { state.close(at: now) }
        }
    }

    /// Closes the connections when every lease has ended, or had its time, and all releases are answered. Part of every tick.
    mutating func closeIfDrained(at now: Instant) {
        if case .holdersFinish(let end) = closing.stage, leases.openCount == 0 || now >= end {
            closing.stage = .releasesAreAnswered(now + configuration.attemptTimeout)
        }
        if case .releasesAreAnswered(let end) = closing.stage, now >= end || leases.haveBeenReleased(at: nodeGroup.up) { close(at: now) }
        if closing.isOver {
            for waiter in closing.waiters { waiter.resume() }
            closing.waiters = []
        }
    }

    /// Keys that are still held are not deleted, because their holders may still be at work.
    private mutating func close(at now: Instant) {
        closing.stage = .closed
        // From now on, all requests are answered at once, without the event loop.
        for request in requests.takeRest() + mailbox.close() { request.refuse(at: now) }
        nodeGroup.close()
        // The other releases cannot be sent any more. Those keys expire.
        for record in leases.all {
            if record.runtime.status.isHeld, let since = record.runtime.heldSince { observer?.ended(since: since, at: now) }
            record.runtime.finishReleasing()
            record.runtime.releases = []
            leases.plan(record)
        }
        observer?.close()
        observer = nil
    }
}

/// How far the end of a client has come.
struct ShutdownProgress {
    enum Stage {
        case open
        /// No new work is taken. Holders may finish until then.
        case holdersFinish(Instant)
        /// Holders have had their time. Releases may be answered until then.
        case releasesAreAnswered(Instant)
        /// The connections are closed, so nothing can be sent any more.
        case closed
    }

    var stage = Stage.open
    var waiters: [SuspendedCall<Void>] = []

    var hasBegun: Bool { if case .open = stage { false } else { true } }
    var isOver: Bool { if case .closed = stage { true } else { false } }

    /// When the present stage ends at the latest.
    var nextStage: Instant {
        switch stage {
        case .holdersFinish(let end), .releasesAreAnswered(let end): end
        case .open, .closed: .distantFuture
        }
    }

    /// Somebody wants the end. The shortest time for holders counts.
    ///
    /// - Returns: whether nobody has wanted it before.
    mutating func begin(holdersFinishBy end: Instant, _ waiter: SuspendedCall<Void>?) -> Bool {
        if let waiter { waiters.append(waiter) }
        let isFirst = !hasBegun
        switch stage {
        case .open, .holdersFinish: stage = .holdersFinish(min(end, nextStage))
        case .releasesAreAnswered, .closed: break
        }
        return isFirst
    }
}
