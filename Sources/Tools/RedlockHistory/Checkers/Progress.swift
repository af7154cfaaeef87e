import RedlockCore

/// The checkers of liveness and fairness.
extension Checker {
    /// After the faults, every lock that is requested is granted in time, and every call returns.
    static let liveness = Checker("liveness", isLiveness: true, needs: [.healing]) { search in
        var (liveBy, open): (Instant?, [(lease: Int, process: Int, at: Instant)]) = (nil, [])
        for operation in search.operations {
            switch operation.what {
            case .healed(let end, _): liveBy = liveBy ?? end
            case _ where liveBy == nil: break
            case .acquire: open.append((operation.lease, operation.process, operation.at))
            case .granted: open.removeAll { $0.lease == operation.lease }
            case .refused(let reason):
                guard let asked = open.first(where: { $0.lease == operation.lease }) else { continue }
                open.removeAll { $0.lease == operation.lease }
                let sentence = "process \(operation.process) was refused a lock (\(reason)) although everything had healed"
                search.found(sentence, in: operation, awaitedSince: asked.at)
            case .hangs: search.found("a call of process \(operation.process) never returned", in: operation)
            default: break
            }
        }
        guard let liveBy else { return }
        for asked in open where search.history.end >= liveBy {
            let death = search.operations.first { $0.what == .died && $0.process == asked.process && $0.at >= asked.at }
            let end = death?.at ?? max(search.history.end, asked.at)
            let wait = asked.at...end
            search.found("process \(asked.process) asked for a lock after healing and never got it", at: asked.at, asked.lease, wait: wait)
        }
    }

    /// While a majority of the nodes serves, no client is told that they are unreachable, and no lease that extends itself is lost. After the
    /// faults, that is so in every run. A lossless failover may make a node unreachable for a moment, but costs no lease either,
    /// unless the history records that a majority had to pause. `DroppedConnections` has the only other excuses.
    static let steadiness = Checker("nothing lost without a fault", isLiveness: true, needs: [.steps, .healing]) { search in
        let drops = DroppedConnections(search.operations)
        let availability = search.truth?.availability
        var serves = false
        var mayBeUnreachable = false
        var keepThemselves: Set<Int> = []
        var over: Set<Int> = []
        var shutDown: Set<Int> = []
        for operation in search.operations {
            let id = operation.lease
            switch operation.what {
            case .quiet, .majorityServes: serves = true
            case .failoversAreLossless: (serves, mayBeUnreachable) = (true, true)
            case .healed:
                mayBeUnreachable = false
                if !serves { (search.evidence, keepThemselves) = ([], []) }
                serves = true
            case .shutsDown: shutDown.insert(operation.process)
            case .resumed: shutDown.remove(operation.process)
            case .keepsItself: keepThemselves.insert(id)
            case .released: over.insert(id)
            case .mustStop where keepThemselves.contains(id) && !over.contains(id) && !shutDown.contains(operation.process):
                if let lease = search.byID[id], drops.explainLoss(of: lease, at: operation) { continue }
                if mayBeUnreachable, availability?[operation.process].quarantines.overlaps(operation.at...operation.at) == true { continue }
                search.found("lease \(id) was lost, although a majority of the nodes served", in: operation)
            case .refused("unreachable") where !mayBeUnreachable:
                if drops.delayReplacement(at: operation) || drops.comeNearDeadline(ofCall: id) { continue }
                let process = operation.process
                search.found("process \(process) was told that the nodes are unreachable, although a majority served", in: operation)
            default: break
            }
        }
        if !serves { search.evidence = [] }
    }

    /// Waiters get a lock in the order of their requests, and soon after it is released.
    static let queueOrder = Checker("served in order", isLiveness: true, needs: [.steps, .orderedWaiters]) { search in
        // How long a released lock may stay free while somebody waits for it.
        let pause = Nanoseconds.seconds(1)
        var resources: [Int: String] = [:]
        // By how much the order may differ from the time is the tolerance of the one behind.
        var queues: [String: [(lease: Int, since: Instant, tolerance: Nanoseconds)]] = [:]
        var holders: [String: Int] = [:]
        var freeSince: [String: Instant] = [:]
        // A call whose wait is over leaves the queue. It is refused a round trip later, or finds no holder and gets the lock
        // after all, out of turn.
        var leftAt: [Int: Instant] = [:]
        var waitEnds: [Int: Instant] = [:]
        for operation in search.operations {
            switch operation.what {
            case .limits(let waiting?, _, _, _): waitEnds[operation.lease] = operation.at + waiting
            case .refused: leftAt[operation.lease] = operation.at
            case .granted: leftAt[operation.lease] = waitEnds[operation.lease].flatMap { $0 <= operation.at ? $0 : nil }
            default: break
            }
        }
        for operation in search.operations {
            let id = operation.lease
            switch operation.what {
            case .acquire(let resource): resources[id] = resource
            case .waits(let tolerance): queues[resources[id] ?? "", default: []].append((id, operation.at, tolerance))
            case .granted:
                let resource = resources[id] ?? ""
                let free = freeSince.removeValue(forKey: resource)
                holders[resource] = id
                guard let queue = queues[resource], let index = queue.firstIndex(where: { $0.lease == id }) else { continue }
                let own = queue[index]
                queues[resource]?.remove(at: index)
                for other in queue[..<index]
                where own.since - other.since > own.tolerance && leftAt[other.lease] ?? .distantFuture > operation.at + own.tolerance {
                    let earlier = (own.since - other.since).milliseconds
                    search.found(
                        "lease \(id) on \(resource) was granted before lease \(other.lease), which had asked \(earlier) ms earlier",
                        at: operation.at, other.lease, id)
                }
                if let free, own.since < free, operation.at - free > pause {
                    let time = (operation.at - free).milliseconds
                    search.found("\(resource) was free for \(time) ms while lease \(id) waited for it", in: operation)
                }
            case .released where holders[resources[id] ?? ""] == id: freeSince[resources[id] ?? ""] = operation.at
            case .refused: queues[resources[id] ?? ""]?.removeAll { $0.lease == id }
            default: break
            }
        }
    }
}
