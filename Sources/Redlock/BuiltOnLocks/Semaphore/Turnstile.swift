import RedlockCore
import RedlockNode
import Synchronization

/// One client's side of the lock that orders a semaphore's waiting calls across clients (Protocol.md#permits).
///
/// **Problem.** Each permit has a wait queue of its own, and nobody knows which permit will be released next. A client
/// that releases one knows of it first, and would take it back for ever.
///
/// **Idea.** Waiting calls queue for one ordinary lock, the *turnstile*, and only its holder looks for a permit. A call
/// skips the turnstile if a check shows that nobody is there, or if permits are spare (`TurnOrder`). A client keeps
/// the turnstile from call to call while no other client wants it. Exclusion never depends on any of this, so losing the
/// turnstile costs only order.
///
/// **Example.** A holds all permits, and B holds the turnstile. A releases a permit, and its next call requests that one
/// again, with a check in the same round trip. The check finds B, so A gives the permit back and queues behind B.
final class Turnstile: Sendable {
    private struct State {
        var order = TurnOrder()
        var lease: Lease?
        /// The check in flight, which concurrent calls share.
        var check: Task<Void, Never>?
    }

    let name: String
    /// Nil if the client has no wait queues, or the name is too long.
    private let key: LockKey?
    private let runtime: ClientRuntime
    private let poll: NodePoll
    private let state = Mutex(State())

    init(of semaphore: String, permits: Int, in runtime: ClientRuntime, poll: NodePoll) {
        name = SemaphoreNames.turnstile(of: semaphore, permits: permits)
        key = runtime.configuration.settings.usesScripts ? try? runtime.configuration.key(name) : nil
        self.runtime = runtime
        self.poll = poll
        if key == nil { record(.denied, ofCheckAt: .distantPast) }
    }

    var order: TurnOrder {
        state.withLock { state in
            state.order.isHeld = state.lease?.record.phase == .held
            return state.order
        }
    }

    // MARK: Turns

    /// Records that a call is about to wait for the turnstile.
    ///
    /// - Returns: whether it may, because no other call does; and the previous turn's lease, which the caller must release.
    func beginWaiting() -> (isAllowed: Bool, previous: Lease?) {
        state.withLock { state in
            guard !state.order.isEnqueued else { return (false, nil) }
            state.order.isEnqueued = true
            return (true, state.lease.take())
        }
    }

    /// - Parameter lease: nil if the call has not got the turnstile.
    func endWaiting(of waiter: PermitWaiter, with lease: Lease?) {
        state.withLock { state in
            state.order.isEnqueued = false
            state.lease = lease
            if lease != nil { state.order.beginTurn(of: waiter, at: runtime.now) }
        }
    }

    /// Gives the turn to a call of the client that already holds the turnstile, and keeps that lock extended until `deadline`.
    func continueTurn(of waiter: PermitWaiter, until deadline: Instant) {
        state.withLock { state in
            state.order.beginTurn(of: waiter, at: runtime.now)
            // The lease goes by the call that has acquired it, which stands for its successors.
            state.lease?.record.call?.expectNextStep(after: deadline)
        }
    }

    func endTurn() { state.withLock { $0.order.isTurnOver = true } }

    /// Releases the turnstile if the client has it, and none of its calls is left to use it or to pass it on.
    func releaseIfUnwanted(by queue: PermitQueue) {
        let unwanted = state.withLock { state in state.lease == nil || queue.hasWaitingCall ? nil : state.lease.take() }
        unwanted?.releaseUnusedInBackground()
    }

    /// Releases the turnstile if the client has it, although its calls go on waiting. A call does that after an error, whose
    /// cause may be its own, such as too short a ttl, and must not keep others from free permits.
    func stepAside() { state.withLock { $0.lease.take() }?.releaseUnusedInBackground() }

    // MARK: Checks

    /// The commands of a check, whose first counts the signs of other waiting clients. Empty if there is no turnstile.
    var checkCommands: [[[UInt8]]] {
        guard let key else { return [] }
        let order = order
        let keys = order.isHeld ? [key.waitQueueName] : [key.name, key.waitQueueName]
        var commands = [["EXISTS"] + keys]
        // A user that may read the turnstile, but not write it, would wait there in vain.
        if !order.isUsable { commands.append(KnownLocks.Lock(key, isFenced: false).probe(usesScripts: true)) }
        return commands.map { words in words.map { Array($0.utf8) } }
    }

    func record(_ finding: TurnOrder.Finding?, ofCheckAt startedAt: Instant) {
        let now = runtime.now
        state.withLock { $0.order.record(finding, ofCheckAt: startedAt, now: now) }
    }

    /// Begins a check, unless one is in flight. The task ends when the result is recorded, within an attempt timeout.
    func beginCheck() -> Task<Void, Never> {
        state.withLock { state in
            let check = state.check ?? Task(executorPreference: runtime.taskExecutor) { await self.check() }
            state.check = check
            return check
        }
    }

    private func check() async {
        defer { state.withLock { $0.check = nil } }
        guard key != nil else { return }
        let startedAt = runtime.now
        let findings = await poll.askQuorum(checkCommands) { TurnOrder.Finding(replies: $0[...]) }
        record(findings.map(TurnOrder.Finding.init(merging:)), ofCheckAt: startedAt)
    }
}

extension TurnOrder.Finding {
    /// Parses a node's replies to `Turnstile.checkCommands`. Fails for an error that may pass.
    init?(replies: ArraySlice<RESPValue>) {
        for case .error(let text) in replies where text.hasPrefix("NOPERM") || text.hasPrefix("ERR unknown command") {
            self = .denied
            return
        }
        guard case .integer(let count) = replies.first else { return nil }
        self = count == 0 ? .nobodyWaits : .othersWait
    }

    /// Merges the findings of a quorum, which may share only one node with the quorum of the turnstile's holder.
    init(merging findings: [Self]) {
        self = [.denied, .othersWait].first(where: findings.contains) ?? .nobodyWaits
    }
}
