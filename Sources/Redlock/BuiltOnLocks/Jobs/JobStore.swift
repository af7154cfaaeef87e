// Keeps a job's record safe, although nodes lose writes and writes arrive late.
//
// One rule does it: whoever knows more than a node tells it. A process merges every record that it sees into its own. Where
// a node has anything else, the process replaces exactly the value that it has seen there. So no write can undo another,
// and writing needs no lock, no quorum and no deadline.
//
// For example, a primary confirms a completion, and fails over to a replica that lacks it. The new primary pauses, so nobody
// gets the job's lock. A process that knows of the completion reads in that time, and stores it again.

import RedlockCore
import RedlockNode

/// One process's copy of a `JobRecord`, which it exchanges with the nodes, and its reading of the nodes' time.
struct JobStore: Sendable {
    /// The error of an exchange after which too few nodes that can vote are known to have the record.
    struct NoQuorum: Error {
        let reason: String
    }

    /// One node's part of an exchange.
    private struct Answer {
        let node: NodeID
        /// The value of the key; nil if there is none.
        let value: [UInt8]?
        let record: JobRecord?
        /// How far the node's wall clock is ahead of the client's own clock.
        let clockOffset: Nanoseconds
    }

    /// The result of an exchange.
    private struct Tally {
        /// How many nodes that can vote have the merged record.
        var confirmations = 0
        /// Whether any node has answered with something else.
        var isAnyBehind = false
        var refusal: NodeFault?
    }

    /// How often a write is tried at once, while other processes change the record in between.
    private static let mostWrites = 3

    /// The merge of all records that this process has read or made.
    private(set) var record: JobRecord?
    /// The latest record that was left out of the merge, because it is not plausible.
    private(set) var ignored: JobRecord?
    /// What each node is believed to store. Each value is part of `record`, a lock, or not worth keeping.
    private var values: [NodeID: [UInt8]] = [:]
    /// The median of the nodes' clock offsets in the latest exchange with a quorum.
    private var clockOffset: Nanoseconds?

    private let runtime: ClientRuntime
    private let key: [UInt8]
    private let poll: NodePoll
    private let isPlausible: @Sendable (JobRecord, _ timeMs: Int64) -> Bool

    init(of request: LockRequest, in runtime: ClientRuntime, isPlausible: @escaping @Sendable (JobRecord, Int64) -> Bool) {
        self.runtime = runtime
        self.isPlausible = isPlausible
        key = Array((runtime.configuration.settings.keyPrefix + JobRecord.namePrefix + request.resource).utf8)
        poll = NodePoll(on: runtime.coordinator(of: request.key), timeout: max(runtime.configuration.attemptTimeout, .seconds(1)))
    }

    /// Whether a quorum has ever answered. Until then, there is no record, and `timeMs` means nothing.
    var knowsTime: Bool { clockOffset != nil }

    /// The nodes' time now, in milliseconds since 1970.
    var timeMs: Int64 { (runtime.now + (clockOffset ?? .zero) - Instant(nanoseconds: 0)).wholeMilliseconds }

    /// Reads all responsive nodes, and writes to those that are behind, even if they are no quorum.
    mutating func refresh() async throws(NoQuorum) {
        try await settle(after: exchange(isWriting: false))
    }

    /// Merges a new record, and returns when a quorum has the result. That may be another process's record.
    ///
    /// After an error, each `refresh` tries again.
    mutating func write(_ new: JobRecord) async throws(NoQuorum) {
        merge([new])
        try await settle(after: exchange(isWriting: true))
    }

    private mutating func settle(after first: Tally) async throws(NoQuorum) {
        var tally = first
        for _ in 0..<Self.mostWrites where tally.isAnyBehind {
            tally = await exchange(isWriting: true)
            if tally.refusal != nil { break }
        }
        guard tally.confirmations >= runtime.configuration.quorum.needed else { throw noQuorum(tally.refusal) }
    }

    // MARK: One exchange

    /// Sends each node one pipeline, and merges the answers. A read awaits all nodes, so that one that is behind is noticed.
    private mutating func exchange(isWriting: Bool) async -> Tally {
        let needed = runtime.configuration.quorum.needed
        let written = isWriting ? record : nil
        let nodes = await poll.nodes(where: \.answers)
        let votingBefore = await poll.nodes(where: \.isReadable).map(\.id)
        let requests = nodes.map { (node: $0, commands: commands(for: $0.id, writing: written)) }

        var tally = Tally()
        let answers = await poll.send(requests) { [runtime] node, replies in
            Self.answer(of: node, replies, at: runtime.now)
        } until: { answers in
            written != nil && answers.count { $0.record == written && votingBefore.contains($0.node) } >= needed
        } onErrorReply: {
            tally.refusal = $0
        }
        // A node that has begun a quarantine or a pause meanwhile may have answered after losing its data.
        let votingNodes = await poll.nodes(where: \.isReadable).map(\.id).filter { votingBefore.contains($0) }
        let votes = answers.filter { votingNodes.contains($0.node) }
        if votes.count >= needed { clockOffset = votes.map(\.clockOffset).sorted()[(votes.count - 1) / 2] }
        guard knowsTime else { return tally }

        for answer in answers { values[answer.node] = answer.value }
        merge(answers.compactMap(\.record))
        tally.confirmations = votes.count { record == nil || $0.record == record }
        tally.isAnyBehind = record != nil && answers.contains { $0.record != record }
        return tally
    }

    /// The pipeline for one node. Assumes that its write succeeds, because the answer may come too late to be read.
    private mutating func commands(for node: NodeID, writing record: JobRecord?) -> [[[UInt8]]] {
        let read = [[Array("GET".utf8), key], [Array("TIME".utf8)]]
        let old = values[node]
        guard let record, old.flatMap(JobRecord.init(value:)) != record, !Self.isLock(old) else { return read }
        let new = Array(record.text.utf8)
        values[node] = new
        return LockScripts.commands(replacing: old, with: new, in: key, usesScripts: runtime.configuration.settings.usesScripts) + read
    }

    /// Whether a lock has the record's key. Overwriting it would take it from its holder.
    private static func isLock(_ value: [UInt8]?) -> Bool {
        guard let value else { return false }
        return LockValue.isOurs(value) || Cooldown(value: value) != nil
    }

    private static func answer(of node: NodeID, _ replies: [RESPValue], at now: Instant) -> Answer? {
        guard let time = replies.last?.serverTime else { return nil }
        let clockOffset = Instant(nanoseconds: 0) + time - now
        switch replies.dropLast().last {
        case .bulk(let value)?: return Answer(node: node, value: value, record: JobRecord(value: value), clockOffset: clockOffset)
        case .null?: return Answer(node: node, value: nil, record: nil, clockOffset: clockOffset)
        default: return nil
        }
    }

    private mutating func merge(_ others: [JobRecord]) {
        let timeMs = timeMs
        var plausible: [JobRecord] = []
        for candidate in others + [record].compactMap(\.self) {
            if isPlausible(candidate, timeMs) { plausible.append(candidate) } else { ignored = candidate }
        }
        record = JobRecord.merged(plausible, at: timeMs)
    }

    private func noQuorum(_ refusal: NodeFault?) -> NoQuorum {
        if let outage = runtime.outage { return NoQuorum(reason: "\(outage)") }
        let name = Quoting.inMessage(String(decoding: key, as: UTF8.self))
        if values.values.contains(where: Self.isLock) {
            return NoQuorum(reason: "a lock has the key of the job's record, \(name); give that lock another name")
        }
        guard let refusal else { return NoQuorum(reason: "too few nodes responded in time; `redlock status` shows why") }
        return NoQuorum(reason: "for the key \(name), a node \(refusal.detail)")
    }
}
