/// voting → looking → backingOff or ended (Protocol.md#ties).
///
/// If several clients ask at the same moment, each may get some nodes, and none enough. Nobody may be told then that another client has the
/// lock, because everyone would be told so.
extension LeaseMachine {
    /// Whose keys the nodes have.
    package struct HolderProbe: Hashable, Sendable {
        let round: RoundID
        package internal(set) var deadline: Instant
        var outstanding: NodeSet
        /// How many nodes have said whose key they have, or that they have none.
        var answers = 0
        /// A hash of the value that each node has; 0 for none. No array, because copying a machine would cost more with one.
        var found = SIMD32<UInt32>()

        mutating func record(_ vote: Vote, from node: NodeID) {
            guard outstanding.contains(node) else { return }
            outstanding.remove(node)
            guard case .found(let value) = vote else { return }
            found[node.index] = UInt32(truncatingIfNeeded: value)
            answers += 1
        }

        /// How many nodes the client with the most nodes has.
        var most: Int {
            found.indices.reduce(0) { most, node in found[node] == 0 ? most : max(most, found.indices.count { found[$0] == found[node] }) }
        }
    }

    /// The wait for the lock is over. That may be in the middle of a tie, or when nodes have just handed the lock over.
    mutating func endWait(_ failure: AcquireFailure, _ step: inout Step) {
        if failure == .contended, isInOutage(step) { return end(.unreachable, &step) }
        guard parameters.waits, parameters.giveUpAt != nil, failure == .contended else { return end(failure, &step) }
        stopWaiting()
        leaveTimeToBreakTie(at: step.now)
        probeHolders(&step)
    }

    /// Whether the call waits no longer for a holder, and only tries again because it has found none.
    var isBreakingTie: Bool { !parameters.waits && lastFailure == .contended }

    /// Keeps a call from giving up in a tie because a silent node has used up the time of its attempt.
    mutating func leaveTimeToBreakTie(at now: Instant) { giveUp(notBefore: now + parameters.attemptTimeout / 2) }

    /// When a round of a tie-break ends that a quorum has answered without deciding it. The other nodes may have gone silent, and a quorum
    /// is enough for the next round.
    func deadlineForStragglers(at now: Instant) -> Instant { now + parameters.attemptTimeout / 8 }

    /// Asks behind the releases of the attempt, so its own keys are gone.
    mutating func probeHolders(_ step: inout Step) {
        let nodes = parameters.quorum.everyone.intersection(step.availability.reachable).intersection(step.availability.voters)
        let deadline = min(step.now + parameters.attemptTimeout, parameters.giveUpAt ?? .distantFuture)
        let look = HolderProbe(round: takeNumber(), deadline: deadline, outstanding: nodes)
        if !nodes.isEmpty { step.effects.append(.send(.probeHolder, to: nodes, round: look.round)) }
        decide(look, &step)
    }

    mutating func decide(_ look: HolderProbe, _ step: inout Step) {
        if look.most >= parameters.quorum.needed {
            end(.contended, &step)
        } else if look.most + look.outstanding.count < parameters.quorum.needed {
            // Nobody has the lock, so one of those who asked must get it: each tries again after a random wait.
            backOff(orEndWith: .contended, &step)
        } else {
            var look = look
            if look.answers >= parameters.quorum.needed { look.deadline = min(look.deadline, deadlineForStragglers(at: step.now)) }
            state = .probingHolders(look)
        }
    }
}
