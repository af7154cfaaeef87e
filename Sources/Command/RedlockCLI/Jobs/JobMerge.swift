import Redlock
import RedlockCore
import RedlockNode

/// The two keys of one job on one node.
struct JobKeys: Sendable {
    /// The value of the record's key. It is empty if there is no such key, and nil if the key is no string.
    let recordValue: [UInt8]?
    let record: JobRecord?
    var lock: LockSnapshot

    init(recordValue: [UInt8]?, lock: LockSnapshot) {
        self.recordValue = recordValue
        self.lock = lock
        record = recordValue.flatMap(JobRecord.init(value:))
    }

    /// A key that never expires is another program's, whatever its value.
    var cooldown: Cooldown? { lock.ttl == nil ? nil : lock.state.cooldown }
    var hasHolder: Bool { lock.ttl != nil && cooldown == nil }
}

/// One job as a file and the nodes together know it, and the writes that bring each node up to that. Pure.
///
/// Records merge as everywhere else. Of several cooldowns, that of the latest run counts, even if only one node has it.
struct JobMerge: Sendable {
    /// A write that has no effect if the key has changed since it was read.
    struct Write: Sendable {
        /// The key, without the prefix.
        let name: String
        /// The value that was read; nil for a missing key.
        let old: [UInt8]?
        let new: [UInt8]
        var expiresAtMs: Int64?
    }

    /// What the nodes should have.
    private(set) var job: StoredJob
    /// Why `job` is without the cooldown that the file or a node has.
    private(set) var omission: String?

    private let saved: StoredJob
    /// The keys of each node; nil for one that was not read.
    private let nodes: [JobKeys?]
    private let timeMs: Int64

    /// - Parameter saved: what the file has. The nodes add only to those parts, unless it has neither, as for an export.
    init(_ saved: StoredJob, nodes: [JobKeys?], at timeMs: Int64) {
        self.saved = saved
        self.nodes = nodes
        self.timeMs = timeMs
        let record = JobRecord.merged(([saved.record] + nodes.map { $0?.record }).compactMap(\.self), at: timeMs)
        let latestCooldown = ([saved.cooldown] + nodes.map { $0?.cooldown }).compactMap(\.self).max { $0.grantedAtMs < $1.grantedAtMs }
        job = StoredJob(name: saved.name)
        if saved.isEmpty || saved.record != nil { job.record = record }
        if saved.isEmpty || saved.cooldown != nil { job.cooldown = latestCooldown }

        guard let cooldown = job.cooldown else { return }
        // A run begins a moment after its grant, so only one that the file does not know is another run.
        let knownRunMs = max(cooldown.grantedAtMs, saved.record?.beganAtMs ?? .min)
        if cooldown.endsAtMs <= timeMs {
            omitCooldown(because: "it has ended")
        } else if cooldown == saved.cooldown, record?.beganAtMs ?? .min > knownRunMs {
            omitCooldown(because: "the job has run again since")
        }
    }

    mutating func omitCooldown(because reason: String) {
        job.cooldown = nil
        omission = reason
    }

    private var readNodes: [JobKeys] { nodes.compactMap(\.self) }
    private var quorum: Int { Quorum(nodes: nodes.count).needed }

    /// Whether a client may hold the job's lock. A cooldown would keep it from restoring its key on a node that has lost it.
    var mayBeHeld: Bool {
        guard readNodes.contains(where: \.hasHolder) else { return false }
        let witnessesAgainst = readNodes.count { !$0.hasHolder && $0.lock.quarantine == nil }
        return nodes.count - witnessesAgainst >= quorum
    }

    // MARK: What the nodes lack

    var isOnQuorum: Bool { readNodes.count(where: hasJob) >= quorum }
    var isOnAllReadNodes: Bool { readNodes.allSatisfy(hasJob) }

    /// Whether the file knows something that the nodes together do not, so that an export would lack it.
    var isAheadOfNodes: Bool {
        let known = JobRecord.merged(readNodes.compactMap(\.record), at: timeMs)
        var merged = job.record
        // A revision only orders an operator's changes. If a change still has an effect, another field differs too.
        merged?.revision = known?.revision ?? 0
        return saved.record != nil && saved.record != known && merged != known || !readNodes.contains(where: hasCooldown)
    }

    func isLacking(onNode index: Int) -> Bool { nodes[index].map { !hasJob($0) } ?? false }

    private func hasJob(_ keys: JobKeys) -> Bool { hasRecord(keys) && hasCooldown(keys) }

    /// A node need not have the very same record, because the job's processes may be writing too.
    private func hasRecord(_ keys: JobKeys) -> Bool {
        guard let wanted = saved.record else { return true }
        guard let record = keys.record else { return false }
        return record == job.record || JobRecord.merged([record, wanted], at: timeMs) == record
    }

    private func hasCooldown(_ keys: JobKeys) -> Bool {
        guard job.cooldown != nil, let wanted = saved.cooldown else { return true }
        return keys.cooldown?.grantedAtMs ?? .min >= wanted.grantedAtMs
    }

    /// Which key keeps a node from taking the job, with the remedy; nil if none does.
    var obstacle: String? {
        let withoutCooldown = readNodes.filter { !hasCooldown($0) }
        if withoutCooldown.contains(where: { mayBeHeld || $0.hasHolder }) {
            return "its lock is held; import again when that run has ended"
        }
        if withoutCooldown.contains(where: { $0.lock.state != .free && $0.cooldown == nil }) {
            return "another program's key has the name of its lock; choose another prefix, \(SharedSettings.inAllClients)"
        }
        let isRecordBlocked = readNodes.contains { !hasRecord($0) && $0.record == nil && $0.recordValue != [] }
        return isRecordBlocked ? "another key has the name of its record; choose another prefix, \(SharedSettings.inAllClients)" : nil
    }

    /// The writes for one node. They replace only records and cooldowns.
    func writes(onNode index: Int) -> [Write] {
        guard let keys = nodes[index] else { return [] }
        var writes: [Write] = []
        if let cooldown = job.cooldown, !hasCooldown(keys), !mayBeHeld, keys.lock.state == .free || keys.cooldown != nil {
            writes.append(Write(name: job.name, old: keys.lock.token, new: cooldown.value, expiresAtMs: cooldown.endsAtMs))
        }
        if let record = job.record, !hasRecord(keys), keys.record != nil || keys.recordValue == [] {
            let old = keys.record == nil ? nil : keys.recordValue
            writes.append(Write(name: JobRecord.namePrefix + job.name, old: old, new: Array(record.text.utf8)))
        }
        return writes
    }
}
