import RedlockCore
import RedlockNode

/// Reads and writes a periodic job's `JobRecord` on a quorum of the nodes, and reads the nodes' time with it.
///
/// Only the holder of the job's lock writes. Any two quorums share a node, so a reader sees the last write that
/// succeeded, unless that node has lost its data since.
struct JobStore: Sendable {
    /// The answers of a quorum of nodes.
    struct Reading {
        /// Each node's record; nil for a node that has none.
        let records: [JobRecord?]
        /// The median of how far the nodes' wall clocks are ahead of the client's own clock.
        let clockOffset: Nanoseconds

        /// The nodes' time at an instant of the client's clock, in milliseconds since 1970.
        func timeMs(at instant: Instant) -> Int64 { (instant + clockOffset - Instant(nanoseconds: 0)).wholeMilliseconds }
    }

    /// The error of a read or write that too few nodes have executed.
    struct NoQuorum: Error {
        let reason: String
    }

    /// What the name of a job's record has between the client's `keyPrefix` and the job's name.
    static let namePrefix = "redlock.job:"

    private let redlock: Redlock
    private let key: [UInt8]
    private let poll: NodePoll

    init(of request: LockRequest, in redlock: Redlock) {
        self.redlock = redlock
        key = Array((redlock.configuration.settings.keyPrefix + Self.namePrefix + request.resource).utf8)
        poll = NodePoll(on: redlock.coordinator(of: request.key), timeout: max(redlock.configuration.attemptTimeout, .seconds(1)))
    }

    /// Reads the record and the time from all responsive nodes, so that one that has lost the record is noticed.
    func read() async throws(NoQuorum) -> Reading {
        var refusal: NodeFault?
        let answers = await poll.ask([[Array("GET".utf8), key], [Array("TIME".utf8)]]) {
            replies -> (record: JobRecord?, clockOffset: Nanoseconds)? in
            guard replies.count == 2, let time = replies[1].serverTime else { return nil }
            if case .error = replies[0] { return nil }
            return (replies[0].text.flatMap(JobRecord.init(text:)), Instant(nanoseconds: 0) + time - redlock.now)
        } until: { _ in
            false
        } onErrorReply: {
            refusal = $0
        }
        guard answers.count >= redlock.configuration.quorum.needed else { throw noQuorum(refusal) }
        let offsets = answers.map(\.clockOffset).sorted()
        return Reading(records: answers.map(\.record), clockOffset: offsets[(offsets.count - 1) / 2])
    }

    /// Writes the record to all responsive nodes, and returns when a quorum has stored it.
    ///
    /// The key never expires, so that an eviction policy for expiring keys spares it.
    func write(_ record: JobRecord) async throws(NoQuorum) {
        let needed = redlock.configuration.quorum.needed
        var refusal: NodeFault?
        let confirmations: [Void] = await poll.ask([[Array("SET".utf8), key, Array(record.text.utf8)]]) { replies in
            guard case .error? = replies.first else { return () }
            return nil
        } until: { confirmations in
            confirmations.count == needed
        } onErrorReply: {
            refusal = $0
        }
        guard confirmations.count == needed else { throw noQuorum(refusal) }
    }

    private func noQuorum(_ refusal: NodeFault?) -> NoQuorum {
        if let outage = redlock.outage { return NoQuorum(reason: "\(outage)") }
        guard let refusal else { return NoQuorum(reason: "too few nodes answered in time; `redlock status` shows why") }
        let name = NodeFault.safe(String(decoding: key, as: UTF8.self))
        return NoQuorum(reason: "for the key \"\(name)\", a node \(refusal.detail)")
    }
}
