import Redlock
import RedlockCore
import RedlockNode
import Synchronization

/// What the nodes store about one job: its record, and the lock of the same name.
struct JobSnapshot: Sendable {
    let name: String
    /// The current record; nil for a job that leaves only a cooldown, and for a name that is no job.
    var record: JobRecord?
    var lock = LockVerdict.free
    /// The nodes' time, in milliseconds since 1970.
    let timeMs: Int64
    /// A node that cannot vote and why, if too few can. Only read for a job that should have run.
    var outage: String?

    var exists: Bool { record != nil || lock.cooldown != nil }

    var status: JobStatus? { record.map { JobStatus(of: $0, at: timeMs, isLockHeld: lock.hasHolder) } }

    /// Whether the cooldown is that of a later run than cron's record describes, as an older command or `--at-least` leaves it.
    var hasUnrecordedRun: Bool {
        guard let cron = record?.cron, let beganAtMs = record?.beganAtMs, let cooldown = lock.cooldown else { return false }
        // The two times may come from the clocks of different nodes.
        return cooldown.grantedAtMs > beganAtMs + min(cron.periodMs / 2, JobRecord.usualSkewMs)
    }
}

/// Finds and reads jobs on all nodes. It changes nothing.
struct JobSurvey {
    private let nodes: NodeConnections
    /// For each node, its voting status and its first fault.
    private var outcomes: [NodeResponse<Void>] = []

    /// The last byte of a record that is read. A foreign value could have megabytes.
    private static let lastRecordByte = "4095"

    init(_ nodes: NodeConnections) { self.nodes = nodes }

    /// Whether a quorum has answered every query so far. Otherwise, a later record may exist.
    var isComplete: Bool { outcomes.count { $0.fault == nil } >= nodes.deployment.quorum }

    var nodeRows: [NodeRow] { zip(nodes.deployment.nodes, outcomes).map { NodeRow($0, reading: $1) } }

    /// For each node, why it is no longer read. Empty before the first query.
    var faults: [NodeFault?] { outcomes.map(\.fault) }

    /// Names the nodes that have answered and that a restart would empty, with the remedy; nil if there is none.
    var persistenceNote: String? { JobPersistence.note(on: outcomes, of: nodes.deployment) }

    /// Scans all keys under the prefix for records and cooldowns, and returns the names of their jobs in order.
    ///
    /// - Parameter limit: the scan ends as soon as it has found more names than this.
    mutating func findNames(atMost limit: Int = .max) async -> [String] {
        // Names are compared as bytes, because strings that Swift finds equal can be different keys.
        let found = Mutex(Set<[UInt8]>())
        let deployment = nodes.deployment
        outcomes = await nodes.query { node, _ throws(NodeFault) in
            var scan = KeyScan(pattern: deployment.prefix.asPattern + "*")
            while found.withLock({ $0.count <= limit }), let keys = try await scan.next(from: node) {
                let names = try await Self.names(ofJobsAmong: keys, on: node, deployment)
                found.withLock { $0.formUnion(names.asBytes) }
            }
        }
        return found.withLock { $0.map { String(decoding: $0, as: UTF8.self) } }.sorted()
    }

    /// The names of the jobs whose records or cooldowns are among these keys, which are under the prefix.
    static func names(ofJobsAmong keys: [[UInt8]], on node: ConnectedNode, _ deployment: Deployment) async throws(NodeFault) -> [String] {
        guard !keys.isEmpty else { return [] }
        let uses = try await KeyUse.read(keys, from: node, deployment)
        return zip(keys, uses).compactMap { key, use in
            let name = key.dropFirst(deployment.prefix.utf8.count)
            if use == .cooldown { return String(validating: name, as: UTF8.self) }
            guard use == .jobRecord, name.starts(with: JobRecord.namePrefix.utf8) else { return nil }
            return String(validating: name.dropFirst(JobRecord.namePrefix.utf8.count), as: UTF8.self)
        }
    }

    /// Reads the jobs from all nodes. Returns none if no node answers.
    ///
    /// - Parameter expectsAll: whether each name should be a job, so that a missing one needs an explanation.
    mutating func read(_ names: [String], expectsAll: Bool = false) async -> [JobSnapshot] {
        var jobs = await readConsistently(names)
        guard isComplete, jobs.contains(where: { $0.status == .overdue || expectsAll && !$0.exists }) else { return jobs }
        let outage = await findOutage()
        for index in jobs.indices { jobs[index].outage = outage }
        return jobs
    }

    /// Why the nodes grant no lock although a quorum answers reads; nil if nothing shows that.
    private func findOutage() async -> String? {
        let deployment = nodes.deployment
        // The key does not exist, so this write changes nothing.
        let probe = ["SET", ProbeLock(prefix: deployment.prefix, usesScripts: false).key.name, "probe", "XX"].asBytes
        let responses = await nodes.query { node, _ throws(NodeFault) -> String? in
            guard case .error(let text)? = try await node.replies(to: [probe]).first, NodeFault.stopsAllWrites(text) else { return nil }
            return NodeFault(errorReply: text, of: node.spelling).detail
        }
        var voters = 0
        var causes: [String] = []
        for (node, response) in zip(deployment.nodes, responses) {
            guard case .success(let writeFault) = response.vote else { continue }
            let cause = writeFault ?? response.votingStatus?.quarantine.map { _ in "does not vote yet; `redlock status` says why" }
            if let cause { causes.append("\(node) \(cause)") } else { voters += 1 }
        }
        return voters < deployment.quorum ? causes.first : nil
    }

    private mutating func readConsistently(_ names: [String]) async -> [JobSnapshot] {
        let jobs = await readOnce(names)
        // A lock and its record are not read at the same instant, so a run that has just begun can seem to lack its lock.
        let doubtful = jobs.filter { $0.record?.lastOutcome == .started && !$0.lock.hasHolder }
        guard !doubtful.isEmpty else { return jobs }
        let again = await readOnce(doubtful.map(\.name))
        return jobs.map { job in again.first { $0.name == job.name } ?? job }
    }

    private mutating func readOnce(_ names: [String]) async -> [JobSnapshot] {
        guard let (keys, timeMs) = await readKeys(of: names) else { return [] }
        let faults = faults
        return zip(names, keys).map { name, keysByNode in
            let locks = zip(keysByNode, faults).compactMap { keys, fault in
                // A key on a paused node is no vote, but still tells of a run.
                (keys?.lock.state ?? fault.map(LockSnapshot.State.unavailable)).map { LockSnapshot(state: $0) }
            }
            let record = JobRecord.merged(keysByNode.compactMap { $0?.record }, at: timeMs)
            return JobSnapshot(name: name, record: record, lock: LockVerdict(locks), timeMs: timeMs)
        }
    }

    /// Reads the keys of the jobs, by job and then by node, and the median of the nodes' clocks. Nil if no node answers.
    mutating func readKeys(of names: [String]) async -> (keys: [[JobKeys?]], timeMs: Int64)? {
        let faults = faults
        let prefix = nodes.deployment.prefix
        let responses = await nodes.query { node, status throws(NodeFault) in
            if !faults.isEmpty, let fault = faults[node.id.index] { throw fault }
            return try await Self.read(names, under: prefix, from: node, quarantine: status.quarantine)
        }
        outcomes = responses.map(\.outcome)
        let readings = responses.map { try? $0.vote.get() }
        let times = readings.compactMap { $0?.timeMs }.sorted()
        guard !times.isEmpty else { return nil }
        return (keys: names.indices.map { index in readings.map { $0?.keys[index] } }, timeMs: times[(times.count - 1) / 2])
    }

    private static func read(_ names: [String], under prefix: String, from node: ConnectedNode, quarantine: Duration?)
        async throws(NodeFault) -> (keys: [JobKeys], timeMs: Int64)
    {
        let locks = try await LockSnapshot.read(names.map { prefix + $0 }.asBytes, .holder, from: node)
        let commands = names.map { ["GETRANGE", prefix + JobRecord.namePrefix + $0, "0", lastRecordByte].asBytes }
        var keys: [JobKeys] = []
        for (var lock, reply) in zip(locks, try await node.replies(inBatchesTo: commands)) {
            if case .error(let text) = reply, !text.hasPrefix("WRONGTYPE") { throw NodeFault(errorReply: text, of: node.spelling) }
            let value: [UInt8]? = if case .bulk(let value) = reply { value } else { nil }
            lock.quarantine = quarantine
            keys.append(JobKeys(recordValue: value, lock: lock))
        }
        guard let time = try await node.send(["TIME"]).serverTime else {
            throw NodeFault(.protocolViolation, "does not answer TIME as Redis does")
        }
        return (keys: keys, timeMs: time.wholeMilliseconds)
    }
}
