import RedlockCore
import RedlockHistory
import RedlockNode
import RedlockNodeModel
import VirtualTime

/// Failovers that look lossless on the new primary, and are not (`Fault.Failover.Twist`).
extension Simulator {
    /// Adds a failover's twist, after the successor has taken the name from `former`.
    func applyTwist(of fault: Fault, to former: SimulatedServer) {
        switch fault.failover.twist {
        case .writableReplica: former.server.isWritableAsReplica = true
        case .twin, .detour: planTwin(of: former, fault)
        case .migration: strandLocks(fault)
        case .shortDetour: planSecondPromotion(after: former, fault)
        case .clockAhead: servers[fault.node].clock.offset = former.clock.offset + options.maxTTL * 3 / 4
        case .demotedFirst, .newEpoch, .eviction, nil: break
        }
    }

    /// Keeps a second replica with all data of `former`, and promotes it later.
    private func planTwin(of former: SimulatedServer, _ fault: Fault) {
        let data = former.node
        let position = former.server.position
        let successor = servers[fault.node]
        unlessCalm(after: fault.failover.twinAfter) {
            guard self.servers[fault.node] === successor else { return }
            self.twinCount += 1
            let node = SimulatedNode(startedAt: data.startedAt)
            let twin = SimulatedServer(node, number: fault.node, member: 1 + self.twinCount, clock: former.clock)
            twin.server.promote(with: data, at: position)
            twin.snapshot = twin.node
            self.standbys[fault.node] = Standby(server: twin)
            self.handOverName(fault)
            self.demote(successor)
            self.impair([fault.node], .restarting, until: self.now + self.options.failoverTiming.overlap.count)
            if fault.failover.twist == .detour { self.synchronize(former, with: twin) }
        }
    }

    /// Later replaces the new primary, under the next epoch, by a process that has all data of `former` and nothing newer.
    private func planSecondPromotion(after former: SimulatedServer, _ fault: Fault) {
        let data = former.node
        let position = former.server.position
        let primary = servers[fault.node]
        let epoch = groups[fault.node].epoch
        unlessCalm(after: fault.failover.twinAfter) {
            guard self.groups[fault.node].epoch == epoch, primary.isUp else { return }
            self.serverDied(primary)
            primary.node.restart(at: primary.clock.reading(at: self.now), with: nil)
            primary.server.promote(with: data, at: position)
            primary.snapshot = primary.node
            if self.mutant != .skippedEpochHidden { self.groups[fault.node].epoch += 1 }
            for witness in self.groups[fault.node].members {
                witness.server.sentinel?.finishFailover()
                self.inform(witness)
            }
            self.impair([fault.node], .restarting, until: self.now + self.options.failoverTiming.overlap.count)
            self.synchronize(former, with: primary)
        }
    }

    /// Takes all keys but the markers from a Cluster's new primary, as if the former one had migrated them to another shard.
    /// Only that shard knows of the migration.
    private func strandLocks(_ fault: Fault) {
        let primary = servers[fault.node]
        primary.node.deleteKeys { key in
            if case .lock(let key) = key { !key.isReserved } else { true }
        }
        primary.snapshot = primary.node
        guard mutant != .importHidden, let importer = groups[fault.node].bystanders.last else { return }
        importer.server.cluster?.importedSlot = ClusterSlots.slot(of: options.keyPrefix.utf8)
        let epoch = groups[fault.node].epoch
        // By then no client tries to prove an heir, and a later migration has its own end.
        queue.push(at: now + options.failoverTiming.pause.count * 2) {
            if self.groups[fault.node].lastMigrationEpoch == epoch { importer.server.cluster?.importedSlot = nil }
        }
        groups[fault.node].lastMigrationEpoch = epoch
    }
}
