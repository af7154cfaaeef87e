package import RedlockCore

/// The checkers of exclusion, fencing tokens and loss notifications.
extension Checker {
    /// Two clients never hold the same resource at once, unless both share it. A holder's time is from the grant to the end of validity, the
    /// release or the death of its process. Nobody gets a lock that is to stay taken.
    static let mutualExclusion = Checker("mutual exclusion", needs: [.grants]) { search in
        var latest: [String: Latest] = [:]
        for lease in search.leases where lease.reliedOnUntil > lease.grantedAt {
            let before = latest[lease.resource] ?? Latest()
            let end = lease.isAlone ? before.holder?.reliedOnUntil : before.owner?.aloneUntil
            if let other = lease.isAlone ? before.holder : before.owner, let end, end > lease.grantedAt {
                let overlap = min(end, lease.reliedOnUntil) - lease.grantedAt
                search.found(
                    "\(lease.resource) was held by lease \(other.id) of process \(other.process) and granted to lease \(lease.id)"
                        + " of process \(lease.process): both relied on it for \(overlap.milliseconds) ms",
                    at: lease.grantedAt, other.id, lease.id)
            }
            if let other = before.keeper, let until = other.keptUntil, until > lease.grantedAt {
                let rest = (until - lease.grantedAt).milliseconds
                search.found(
                    "lease \(other.id) was to keep \(lease.resource) for \(rest) ms more when lease \(lease.id) got it",
                    at: lease.grantedAt, other.id, lease.id)
            }
            latest[lease.resource] = Latest(
                holder: later(before.holder, lease, \.reliedOnUntil), owner: later(before.owner, lease, \.aloneUntil),
                keeper: lease.keptUntil == nil ? before.keeper : lease)
        }
    }

    /// The leases of one resource that end last so far.
    private struct Latest {
        var holder: HeldLease?
        /// The exclusive lease that ends last.
        var owner: HeldLease?
        /// The latest lease that keeps the lock taken after its release.
        var keeper: HeldLease?
    }

    private static func later(_ old: HeldLease?, _ new: HeldLease, _ end: (HeldLease) -> Instant) -> HeldLease {
        old.map { end($0) >= end(new) ? $0 : new } ?? new
    }

    /// A lease has no gap. It is granted with some validity left, extended only inside the old validity (C6), never shortened (C5), and
    /// never valid again after its end. No quorum refuses to extend it before that.
    static let continuity = Checker("continuity", needs: [.grants]) { search in
        let pauses = Pauses(search.history)
        var validUntil: [Int: Instant] = [:]
        var over: Set<Int> = []
        var refusedAt: [Int: Instant] = [:]
        for operation in search.operations where operation.lease != 0 {
            let id = operation.lease
            switch operation.what {
            case .granted(let until, _):
                // A process that was frozen learns of a grant when it continues.
                if operation.at >= until, !pauses.overlap(from: until, until: operation.at, of: operation.process) {
                    search.found(
                        "lease \(id) was granted \((operation.at - until).milliseconds) ms after the end of its validity", in: operation)
                }
                validUntil[id] = until
            case .extended(let until):
                guard let old = validUntil[id] else {
                    search.found("lease \(id) was extended and had never been granted", in: operation)
                    continue
                }
                if operation.at >= old {
                    let late = (operation.at - old).milliseconds
                    search.found("an extension of lease \(id) was accepted \(late) ms after its validity", in: operation)
                }
                if until < old { search.found("an extension made lease \(id) \((old - until).milliseconds) ms shorter", in: operation) }
                if over.contains(id) { search.found("lease \(id) was extended after its end had been told", in: operation) }
                validUntil[id] = until
            case .revalued(let until): validUntil[id] = until
            case .extensionFailed("refused"): refusedAt[id] = operation.at
            case .lost where refusedAt[id] == operation.at:
                // A holder that only stops because of a doubt has its lock until the end of its validity.
                search.found("lease \(id) ended as taken away, and nobody had taken it away", in: operation)
            case .extensionFailed("too short"):
                search.found("an extension of lease \(id) succeeded, and did not last as long as asked", in: operation)
            case .mustStop, .lost, .released: over.insert(id)
            default: break
            }
        }
    }

    /// Fencing tokens of a resource rise in the order of the grants, so they are unique (Protocol.md#fencing-tokens). And nobody has a larger one
    /// while a lease is valid, so the protected storage does not turn its holder away.
    static let fencing = Checker("fencing order", needs: [.fencingTokens]) { search in
        var highest: [String: HeldLease] = [:]
        for lease in search.leases where lease.fence > 0 {
            if let other = highest[lease.resource], other.fence >= lease.fence {
                let relation = other.fence == lease.fence ? "the same fencing token as" : "a smaller fencing token than"
                search.found(
                    "lease \(lease.id) on \(lease.resource) got \(relation) lease \(other.id), granted before it (\(lease.fence), \(other.fence))",
                    at: lease.grantedAt, other.id, lease.id)
            } else {
                highest[lease.resource] = lease
            }
        }
        for operation in search.operations where operation.what == .turnedAway {
            guard let lease = search.byID[operation.lease], operation.at < lease.reliedOnUntil else { continue }
            search.found(
                "\(lease.resource) turned lease \(lease.id) away, which was valid: somebody had a larger fencing token than \(lease.fence)",
                in: operation)
        }
    }

    /// Before another client gets a lock, the last holder was told to stop or has released it, unless its process was frozen or dead.
    /// No holder uses a lease to its end without being told.
    ///
    /// - Parameter margin: how long a process needs after a freeze to tell its holders: nothing in the simulator, and the safety margin on a
    ///   real machine.
    static func lossTold(margin: Nanoseconds) -> Checker {
        let runningHolder = Need(lack: "no lease was due to end while its process ran") { search in
            let pauses = Pauses(search.history, grace: margin)
            return search.leases.contains {
                $0.validUntil <= search.history.end && !pauses.overlap(from: $0.validUntil, until: $0.validUntil, of: $0.process)
            }
        }
        return Checker("loss told", needs: [runningHolder]) { search in
            let pauses = Pauses(search.history, grace: margin)
            func isTold(_ lease: HeldLease, by instant: Instant) -> Bool {
                min(lease.toldAt ?? .distantFuture, lease.endedAt ?? .distantFuture) <= instant
                    // A process that continues at this very instant had no time yet.
                    || pauses.overlap(from: instant, until: instant, of: lease.process)
            }
            // Since somebody had it alone. Those who share it need not be told of each other.
            var previous: [String: [HeldLease]] = [:]
            for lease in search.leases where lease.grantedAt <= lease.flushedAt ?? .distantFuture {
                // After a flush, a holder is told only at its next extension (`flushTold`).
                previous[lease.resource]?.removeAll { $0.flushedAt ?? .distantFuture <= lease.grantedAt }
                for other in previous[lease.resource] ?? []
                where (lease.isAlone || lease.grantedAt < other.sharedSince ?? .distantFuture) && !isTold(other, by: lease.grantedAt) {
                    search.found(
                        "lease \(other.id) on \(lease.resource) was not told to stop before lease \(lease.id) was granted",
                        at: lease.grantedAt, other.id, lease.id)
                }
                previous[lease.resource] = (lease.isAlone ? [] : previous[lease.resource] ?? []) + [lease]
            }
            // Leases that were over when they were granted are a matter of continuity.
            for lease in search.leases
            where lease.grantedAt < lease.validUntil && lease.validUntil <= search.history.end && !isTold(lease, by: lease.validUntil) {
                search.found(
                    "lease \(lease.id) on \(lease.resource) ran out and its holder was not told to stop before", at: lease.validUntil,
                    lease.id)
            }
        }
    }

    /// A body that needs a lock begins only while its lease is valid.
    static let entry = Checker("no body without a lock", needs: [.steps, .bodies]) { search in
        for operation in search.operations where operation.what == .entered {
            guard let lease = search.byID[operation.lease] else {
                search.found("a closure began without a lease", in: operation)
                continue
            }
            guard lease.endedAt ?? .distantFuture < operation.at || operation.at >= lease.validUntil else { continue }
            search.found("a closure began under lease \(lease.id) on \(lease.resource), which had ended", in: operation)
        }
    }
}

/// When each process was frozen.
package struct Pauses {
    private let byProcess: [Int: Intervals]

    /// - Parameter grace: how long a process needs after a freeze to tell its holders.
    package init(_ history: History, grace: Nanoseconds = .zero) {
        var intervals: [Int: [(from: Instant, until: Instant)]] = [:]
        for operation in history.operations {
            switch operation.what {
            case .paused, .died:
                intervals[operation.process, default: []].append((operation.at, .distantFuture))
            case .resumed:
                // Those that have not ended are the last ones.
                var index = intervals[operation.process]?.count ?? 0
                while index > 0, intervals[operation.process]?[index - 1].until == .distantFuture {
                    index -= 1
                    intervals[operation.process]?[index].until = operation.at + grace
                }
            default: break
            }
        }
        byProcess = intervals.mapValues { own in Intervals(own.map { $0.from...max($0.from, $0.until) }) }
    }

    /// Whether the process was frozen at some time between the two.
    package func overlap(from: Instant, until: Instant, of process: Int) -> Bool {
        byProcess[process]?.overlaps(from...max(from, until)) ?? false
    }
}
