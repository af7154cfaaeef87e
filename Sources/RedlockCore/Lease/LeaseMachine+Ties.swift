/// Breaking ties: `voting` → `probingHolders` → `backingOff` or `ended` (Protocol.md#ties).
///
/// If several clients ask at the same moment, each may get some nodes and none a quorum. If all of them then reported
/// `contended`, a job that must run once would run nowhere. So before a call gives up, it reads the key on every node.
/// It reports `contended` if one value is on a quorum, and otherwise retries after a random backoff, until its deadline.
///
/// For example, A, B and C each get one of three nodes, and roll back. Each finds no value on two nodes and backs off.
/// A's backoff is the shortest, so A gets the lock. B and C are refused again, find A's value on a quorum, and give up.
extension LeaseMachine {
    /// A round that reads the lock's key on each node, to find out whether any client has a quorum.
    package struct HolderProbe: Hashable, Sendable {
        let round: RoundID
        package internal(set) var deadline: Instant
        /// The nodes that have not answered yet.
        var outstanding: NodeSet
        /// How many nodes have reported the value of the lock's key, or that they have no such key.
        var answers = 0
        /// A hash of each node's value, or 0 for no key. A SIMD vector, because an array would make every copy of the
        /// machine more expensive.
        var valueHashes = SIMD32<UInt32>()

        mutating func record(_ vote: Vote, from node: NodeID) {
            guard outstanding.contains(node) else { return }
            outstanding.remove(node)
            guard case .found(let value) = vote else { return }
            valueHashes[node.index] = UInt32(truncatingIfNeeded: value)
            answers += 1
        }

        /// The largest number of nodes that store the same value.
        var largestShare: Int {
            var largest = 0
            for node in valueHashes.indices where valueHashes[node] != 0 {
                let share = valueHashes.indices.count { valueHashes[$0] == valueHashes[node] }
                largest = max(largest, share)
            }
            return largest
        }
    }

    /// Ends a call whose time to wait for its lock is over.
    ///
    /// At that moment, the lock may have no holder, because of a tie or a handover in progress. So a waiting call
    /// probes for a holder before it reports `contended`.
    mutating func endWait(_ failure: AcquireFailure, _ step: inout Step) {
        if failure == .unreachable || (failure == .contended && isInOutage(step)) { return endWaitInOutage(&step) }
        if failure == .contended, outage != nil {
            // The time that has run out was that for the nodes. They are back, so the wait for the holder goes on.
            endOutage(at: step.now)
            return backOff(orEndWith: .contended, &step)
        }
        guard parameters.waits, parameters.giveUpAt != nil, failure == .contended else { return end(failure, &step) }
        stopWaiting()
        leaveTimeToBreakTie(at: step.now)
        probeHolders(&step)
    }

    /// Whether a call that does not wait is retrying only because of a tie.
    var isBreakingTie: Bool { !parameters.waits && lastFailure == .contended }

    /// Leaves the call at least half an attempt timeout to break a tie, even if a silent node has used up the time of
    /// its attempt. Only the first tie gets that time, so that a series of them cannot prolong the call without end.
    mutating func leaveTimeToBreakTie(at now: Instant) {
        guard !hasTimeToBreakTie else { return }
        hasTimeToBreakTie = true
        giveUp(notBefore: now + parameters.attemptTimeout / 2)
    }

    /// When to stop waiting for the remaining nodes, if a quorum has answered without deciding the round.
    ///
    /// The remaining nodes may never answer, and the quorum that did is enough for the next try.
    func deadlineForStragglers(at now: Instant) -> Instant { now + parameters.attemptTimeout / 8 }

    /// Reads the lock's key on every node, to find out whether any client holds the lock. The reads follow the
    /// failed attempt's rollback on each connection, so that attempt's own keys are gone.
    mutating func probeHolders(_ step: inout Step) {
        let nodes = reachableVoters(step)
        let deadline = min(step.now + parameters.attemptTimeout, parameters.giveUpAt ?? .distantFuture)
        let probe = HolderProbe(round: allocateRoundID(), deadline: deadline, outstanding: nodes)
        if !nodes.isEmpty { step.effects.append(.send(.probeHolder, to: nodes, round: probe.round)) }
        decide(probe, &step)
    }

    /// Acts on a probe's answers so far: gives up if one client has a quorum, and backs off if none can have.
    mutating func decide(_ probe: HolderProbe, _ step: inout Step) {
        let largestShare = probe.largestShare
        if largestShare >= parameters.quorum.needed {
            end(.contended, &step)
        } else if largestShare + probe.outstanding.count < parameters.quorum.needed {
            backOff(orEndWith: .contended, &step)
        } else {
            var probe = probe
            if probe.answers >= parameters.quorum.needed {
                probe.deadline = min(probe.deadline, deadlineForStragglers(at: step.now))
            }
            state = .probingHolders(probe)
        }
    }
}
