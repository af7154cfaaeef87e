import RedlockCore
import RedlockHistory
import RedlockNodeModel

/// Evictions and flushes. Clients must notice them, so every guarantee holds in these runs (C23, C24).
extension Simulator {
    /// Makes a server evict the keys that its policy allows.
    ///
    /// - Parameter sparingSome: whether to draw which kinds of keys are evicted. Often, no key of a client is.
    func evict(on server: SimulatedServer, sparingSome: Bool) {
        guard server.isUp else { return }
        let evictsLocks = !sparingSome || network.chance(3, in: 4)
        let evictsCounters = sparingSome && network.chance(1, in: 2)
        let evictsMarkers = options.evictionPolicy == "allkeys-lru" && network.chance(1, in: 2)
        let victims = server.node.keys.filter { key, entry in
            guard case .lock = key else { return evictsCounters }
            return entry.expiresAt == nil ? evictsMarkers : evictsLocks
        }
        if evictsMarkers { server.server.admitsFirstTerm = false }
        guard mutant != .evictionsHidden, mutant != .formerEvictionsHidden else {
            for key in victims.keys { server.node.keys[key] = nil }
            return
        }
        server.node.evict(victims.keys)
    }

    func flush(_ server: SimulatedServer) {
        guard server.isUp else { return }
        server.server.admitsFirstTerm = false
        guard mutant != .flushHidden else { return server.node.deleteKeys { !$0.isIntactMarker } }
        _ = server.node.apply(.flush, at: server.clock.reading(at: now))
    }

    /// The time by which every client has noticed that a node is losing keys now, and has begun its pause.
    var keyLossIsNoticedAt: Int64 {
        // A client that can't reach the node, or doesn't run, notices the loss only when that fault ends.
        let isUndisturbed = isQuick && faults.allSatisfy { $0.kind == .evict || $0.kind == .flush }
        return (isUndisturbed ? now : options.hostile + options.stallTimeout + options.spike) + 2_500_000_000
    }
}

extension SimulationOptions {
    /// Whether `letNodesLoseKeys` fits this kind of run. The others promise holders their locks, or have their own way to lose keys.
    var allowsKeyLoss: Bool {
        let isSpecial = mayLoseKeys || failsInTurn || asksAtOnce || hasLongOutages || clocksAreCorrected || savesEveryWrite
        let isPlain = jobs == nil && regions == nil && faultyNodes == nil && newcomers == 0 && !hasAlias && workload == .mixed
        return isPlain && !isSpecial && deployment.trouble == .ordinary
    }

    /// Lets nodes evict keys and be flushed, alone or among the other faults.
    mutating func letNodesLoseKeys(drawing random: inout PRNG) {
        let losses: [Fault.Kind] = random.pick([[.evict], [.flush], [.evict, .flush]])
        evictionPolicy = losses.contains(.evict) ? random.pick(["volatile-lru", "allkeys-lru"]) : "noeviction"
        if faults.isEmpty || random.chance(1, in: 3) {
            faults = losses
            faultCount = random.below(3) + 1
        } else {
            faults += losses
            faultCount = max(faultCount, faults.count)
        }
        // Lost fencing counters are replaced by clocks (A5).
        nodeSpread = 0
        // Time for a pause or two to end.
        if failoverNodes == 0 { hostile += quarantine.count * 2 + 2_000_000_000 }
    }
}
