import RedlockCore
import RedlockNode

// Storing a cooldown late, for `redlock run`.
//
// A release turns the holder's token into the cooldown, and is resent to a new primary. But that may lack the token, or the
// key may expire first. Writing the cooldown wherever the key is missing would then be wrong: a node in its pause may lack
// the key of a lease that is still valid, and the cooldown would keep that holder from restoring it.
//
// So a late cooldown is stored only by a holder. The client acquires the lock again under all the usual rules, and releases
// it at once with the rest of the first lease's cooldown. If somebody else has the lock by then, nothing is written.

extension Lease {
    /// The time between two tries to store a cooldown while too few nodes vote.
    private static let cooldownRetryInterval = Nanoseconds.milliseconds(250)

    /// Makes the cooldown of a lease with `atLeast` end `span` from now instead, and no later.
    package func endCooldown(in span: Duration) {
        let deadline = runtime.now + Nanoseconds(span)
        for record in records { record.cooldown?.end(by: deadline) }
    }

    /// Makes a lease with `armsCooldownLater` leave its cooldown from now on.
    package func armCooldown() {
        for record in records { record.cooldown?.arm() }
    }

    /// Whether the lease has ended within its `atLeast`, and too few nodes have confirmed the cooldown of one of its locks.
    package var hasUnconfirmedCooldown: Bool { records.contains { $0.hasUnconfirmedCooldown(at: runtime.now) } }

    /// Returns when a quorum stores the cooldown of each lock of this released lease, or the cooldown is over.
    ///
    /// - Parameter limit: How long to keep trying while too few nodes vote.
    /// - Throws: `contended` if another client has taken a lock meanwhile, `unreachable` after `limit`, and `cancelled`.
    package func storeCooldown(within limit: Duration) async throws(RedlockError) {
        let giveUpAt = runtime.now + Nanoseconds(limit)
        var firstError: RedlockError?
        for record in records {
            do {
                try await storeCooldown(of: record, by: giveUpAt)
            } catch {
                firstError = firstError ?? error
            }
        }
        if let firstError { throw firstError }
    }

    private func storeCooldown(of record: LeaseRecord, by giveUpAt: Instant) async throws(RedlockError) {
        let options = LeaseOptions(extendsItself: false, fencing: false, waitingForNodes: .zero)
        var request = try acquirer.request(record.resource, ttl: record.ttl.duration, options)
        request.cooldown = record.cooldown
        var failure = RedlockError(.unreachable, "the nodes grant the lock, but do not confirm its release", resource: record.resource)
        while record.hasUnconfirmedCooldown(at: runtime.now) {
            // Nodes that have stopped answering with errors would otherwise refuse the lock because of this lease's own token.
            record.coordinator.onLoop { $0.tick { $0.resendRejectedReleases() } }
            do throws(RedlockError) {
                let successor = try await acquirer.acquireWithoutWaiting(request)
                await successor.release()
            } catch {
                if let grantedAtMs = record.cooldown?.grantedAtMs, error.cause == .cooldown(grantedAtMs: grantedAtMs) {
                    // A release has arrived, and perhaps only its confirmations were lost.
                    if await hasQuorum(cooldownGrantedAt: grantedAtMs, of: record) { return }
                    failure = RedlockError(.unreachable, "too few nodes have the cooldown, or can store it", resource: record.resource)
                } else {
                    guard error.isRetryable, error.code != .contended else { throw error }
                    failure = error
                }
            }
            guard record.hasUnconfirmedCooldown(at: runtime.now) else { return }
            guard runtime.now < giveUpAt else { throw failure }
            await runtime.sleep(until: runtime.now + Self.cooldownRetryInterval)
        }
    }

    /// Whether a quorum stores this cooldown. A refusal shows the value of only one node.
    private func hasQuorum(cooldownGrantedAt grantedAtMs: Int64, of record: LeaseRecord) async -> Bool {
        let needed = runtime.configuration.quorum.needed
        let poll = NodePoll(on: record.coordinator, timeout: runtime.configuration.attemptTimeout)
        let copies = await poll.ask([[Array("GET".utf8), Array(record.key.name.utf8)]]) { replies -> Cooldown? in
            guard case .bulk(let value)? = replies.first, let cooldown = Cooldown(value: value) else { return nil }
            return cooldown.grantedAtMs == grantedAtMs ? cooldown : nil
        } until: { copies in
            copies.count == needed
        }
        return copies.count == needed
    }
}
