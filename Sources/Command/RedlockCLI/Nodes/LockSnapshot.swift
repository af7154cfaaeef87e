import RedlockCore
import RedlockNode

/// What one node stores for one lock.
struct LockSnapshot: Sendable, Hashable {
    var state: State
    /// The lock's fencing counter, or nil if there is none or it cannot be read.
    var fencing: UInt64?
    /// The wait queue, head first, or nil if it cannot be read. Each entry is a token, followed by the client's name if
    /// it has one.
    var waiting: [[UInt8]]?
    /// The values of the clients that share the lock. Empty for an exclusive lock.
    var sharing: [[UInt8]] = []
    /// The length of the wait queue and the number of sharing clients. Set only for ``Detail/counts``.
    var waitingCount = 0
    var sharingCount = 0
    /// The node's remaining quarantine or pause, during which it may have forgotten the lock. Nil if its vote counts.
    var quarantine: Duration?
    /// Whether that quarantine is the pause of a node that fails over.
    var isPaused = false

    enum State: Sendable, Hashable {
        case free
        /// The key holds a string, which any library may have written. `ttl` is nil if the key never expires.
        case held(token: [UInt8], ttl: Duration?)
        /// The lock's key has a Redis type other than string, or is the record of a periodic job, so it is not a lock.
        case wrongType(String)
        /// The node does not answer, or cannot vote.
        case unavailable(NodeFault)

        static let jobRecord = State.wrongType(jobRecordType)
        static let jobRecordType = "job record"

        /// The stored value, if it is that of a lock in its cooldown.
        var cooldown: Cooldown? { if case .held(let value, _) = self { Cooldown(value: value) } else { nil } }
    }

    var token: [UInt8]? { if case .held(let token, _) = state { token } else { nil } }
    var ttl: Duration? { if case .held(_, let ttl) = state { ttl } else { nil } }

    /// Whether another program has stored a key of another Redis type under the lock's name.
    var isForeign: Bool { if case .wrongType = state { state != .jobRecord } else { false } }

    /// The node's row in the output of `redlock inspect` and `redlock release`.
    func row(of node: String) -> NodeRow {
        var row = NodeRow(node, self)
        row.holderName = token.flatMap(LockValue.holderName)
        return row
    }
}

extension NodeResponse {
    /// What this node stores for one lock, picked from the response by `find`. If the query failed, the snapshot says
    /// that the node is unavailable.
    func snapshot(_ find: (Value) -> LockSnapshot) -> LockSnapshot {
        switch vote {
        case .success(let value):
            var snapshot = find(value)
            snapshot.quarantine = votingStatus?.quarantine
            snapshot.isPaused = votingStatus?.pause != nil
            return snapshot
        case .failure(let fault): return LockSnapshot(state: .unavailable(fault))
        }
    }
}

extension LockSnapshot {
    /// Reads the locks from all nodes. The result is indexed by lock, then by node.
    static func read(_ keys: [LockKey], on deployment: Deployment) async -> [[LockSnapshot]] {
        await read(keys, from: NodeConnections(deployment))
    }

    static func read(_ keys: [LockKey], from nodes: NodeConnections) async -> [[LockSnapshot]] {
        let responses = await nodes.query { node, _ throws(NodeFault) in
            try await read(keys.map(\.name).asBytes, .clients, from: node)
        }
        return keys.indices.map { index in responses.map { $0.snapshot { $0[index] } } }
    }

    /// How much information about each lock to read from a node.
    enum Detail {
        /// Read only the holder and the ttl.
        case holder
        /// Read the holder, the ttl, the fencing counter, and the numbers of waiting and sharing clients.
        case counts
        /// Read the holder, the ttl, the fencing counter, and the identities of the waiting and sharing clients.
        case clients
    }

    /// The most locks that are read in one pipeline, so that the server can serve other clients in between.
    static let batchSize = 1000

    /// Reads locks from one node, in pipelines of ``batchSize`` locks. It writes nothing.
    ///
    /// - Parameter keys: raw bytes, because the keys of other libraries need not be UTF-8.
    static func read(_ keys: [[UInt8]], _ detail: Detail, from node: ConnectedNode) async throws(NodeFault)
        -> [LockSnapshot]
    {
        let spelling = node.spelling
        var snapshots: [LockSnapshot] = []
        while snapshots.count < keys.count {
            let batch = keys[snapshots.count..<min(snapshots.count + batchSize, keys.count)]
            let commandsByLock = batch.map { commands(about: $0, detail) }
            let replies = try await node.replies(to: [["TIME"].asBytes] + commandsByLock.joined())
            let now = replies[0].serverTime?.wholeMilliseconds ?? 0
            for (index, own) in commandsByLock.enumerated() {
                let start = 1 + index * own.count
                snapshots.append(try LockSnapshot(Array(replies[start..<start + own.count]), detail, now: now, spelling: spelling))
            }
        }
        return snapshots
    }

    /// The arguments that are sent for every lock of a scan, encoded only once.
    private enum Word {
        static let getRange = Array("GETRANGE".utf8)
        static let pttl = Array("PTTL".utf8)
        static let firstByte = Array("0".utf8)
        /// One byte more than the longest lock value of any library is read. A foreign value could have megabytes.
        static let lastByte = Array("\(LockValue.byteLimit)".utf8)
    }

    /// The commands that read one lock, beginning with its value and its ttl. ``init(_:_:now:spelling:)`` depends on their order.
    static func commands(about key: [UInt8], _ detail: Detail) -> [[[UInt8]]] {
        func command(_ command: String, _ prefix: StaticString = "", _ arguments: String...) -> [[UInt8]] {
            [Array(command.utf8), Array("\(prefix)".utf8) + key] + arguments.asBytes
        }
        let holder = [[Word.getRange, key, Word.firstByte, Word.lastByte], [Word.pttl, key]]
        switch detail {
        case .holder: return holder
        case .counts:
            return holder + [
                command("GET", LockKey.fencePrefix), command("ZCARD", LockKey.waitQueuePrefix),
                command("ZCARD", LockKey.readersPrefix),
            ]
        case .clients:
            return [
                command("GET"), command("PTTL"), command("GET", LockKey.fencePrefix), command("TYPE"),
                command("ZRANGE", LockKey.waitQueuePrefix, "0", "-1"), command("HGETALL", LockKey.queuedRequestsPrefix),
                command("ZRANGE", LockKey.readersPrefix, "0", "-1", "WITHSCORES"),
            ]
        }
    }

    /// Parses the replies to the commands of `commands(about:_:)`.
    ///
    /// - Parameter now: the node's clock, in milliseconds.
    init(_ replies: [RESPValue], _ detail: Detail, now: Int64, spelling: URLSpelling) throws(NodeFault) {
        for case .error(let text) in replies.prefix(2) where !text.hasPrefix("WRONGTYPE") {
            throw NodeFault(errorReply: text, of: spelling)
        }
        switch (replies[0], replies[1]) {
        // The key can expire between reading its value and its ttl.
        case (.null, _), (_, .integer(-2)): state = .free
        case (.bulk(let value), _) where KeyUse.isJobRecord(value): state = .jobRecord
        case (.bulk(let token), .integer(let left)):
            state = .held(token: token, ttl: left < 0 ? nil : .milliseconds(left))
        case (.error, _):
            state = .wrongType(detail == .clients ? replies[3].text.map(NodeFault.safe) ?? "unknown" : "another type")
        default: state = .unavailable(NodeFault(.protocolViolation, "does not answer as Redis does"))
        }
        if detail != .holder { fencing = replies[2].text.flatMap { UInt64($0) } }
        let isShared = token == LockValue.shared
        switch detail {
        case .holder: break
        case .counts:
            waitingCount = Int(replies[3].number ?? 0)
            sharingCount = isShared ? Int(replies[4].number ?? 0) : 0
        case .clients:
            waiting = Self.liveWaiters(in: replies[4], requests: replies[5], now: now)
            // The score is the expiry of a share. A dead client's entry remains until another client acquires or
            // releases.
            if isShared { sharing = (replies[6].pairs ?? []).compactMap { $1.number ?? 0 >= now ? $0 : nil } }
        }
    }

    /// The entries of a lock's wait queue whose clients are still waiting, or nil if the node refused to show the
    /// queue.
    ///
    /// Two kinds of entry are skipped. One is that of a dead client, which stays queued until it reaches the head.
    /// The other is that of a client which already holds the lock, but lacks the key on this node and has queued
    /// for it; such an entry is named after the holder's own lock value.
    ///
    /// - Parameter requests: the hash `redlock.turn:KEY`. Each value has seven fields, separated by spaces.
    private static func liveWaiters(in queue: RESPValue, requests: RESPValue, now: Int64) -> [[UInt8]]? {
        guard let entries = queue.items, let requests = requests.pairs else { return nil }
        var live: Set<[UInt8]> = []
        for (member, request) in requests {
            let fields = request.text?.split(separator: " ", maxSplits: 6) ?? []
            guard fields.count == 7 else { continue }
            let expiry = Int64(fields[1]) ?? 0
            let lockValue = fields[6]
            if expiry >= now, !lockValue.utf8.elementsEqual(member) { live.insert(member) }
        }
        return entries.compactMap { if case .bulk(let entry) = $0, live.contains(entry) { entry } else { nil } }
    }
}

extension RESPValue {
    var items: [RESPValue]? { if case .array(let items) = self { items } else { nil } }

    var number: Int64? { if case .integer(let number) = self { number } else { text.flatMap { Int64($0) } } }

    /// A flat array reply as pairs: members with their scores, or fields with their values.
    fileprivate var pairs: [([UInt8], RESPValue)]? {
        guard let items else { return nil }
        return stride(from: 0, to: items.count - 1, by: 2).compactMap { index in
            if case .bulk(let first) = items[index] { (first, items[index + 1]) } else { nil }
        }
    }
}
