import CommandOutput
import Redlock
import RedlockCore
import RedlockNode

/// The summary of `redlock list`. It omits the locks themselves, which ``LockListWriter`` streams as they are read.
struct LockList: Encodable {
    let verdict: Certainty
    let quorum: Int
    let counts: Counts
    let nodes: [NodeRow]
    /// The semaphores for which clients wait. Nil if there are none.
    let semaphores: [SemaphoreRow]?

    struct Counts: Encodable {
        var locks = 0, cooldowns = 0, otherKeys = 0
    }

    init(_ names: [String], _ responses: [NodeResponse<Void>], _ counts: Counts, turnstiles: [LockReading] = []) {
        self.counts = counts
        quorum = Quorum(nodes: names.count).needed
        verdict = responses.count { $0.fault == nil } >= quorum ? .known : .unknown
        nodes = zip(names, responses).map { NodeRow($0, reading: $1) }
        semaphores = turnstiles.isEmpty ? nil : SemaphoreReading.all(among: turnstiles).map(SemaphoreRow.init)
    }

    /// The lines below the table: the nodes that have problems, and the number of locks.
    func remarks(width: Int) -> [String] {
        let foreign = counts.otherKeys == 0 ? "" : "; \(counts.otherKeys) keys of other types are not shown"
        let cooldowns = counts.cooldowns == 0 ? "" : ", \(counts.cooldowns) in cooldown"
        let unseen = verdict == .known ? "" : "; there may be more, because too few nodes were read"
        let summary = "\(counts.locks) \(counts.locks == 1 ? "lock" : "locks")\(cooldowns)\(foreign)\(unseen)"
        return (nodes.remarks + [summary]).flatMap { wrapped($0, width: width) }
    }
}

/// A lock that some node stores, as a listing shows it. Without a quorum, it describes the keys that are in the way.
struct ListedRow {
    private let lock: LockReading
    private let value: [UInt8]
    /// The number of nodes that store the holder's value or, if no value has a quorum, any value.
    private let nodes: Int
    /// Nil if the lock never expires.
    private let left: Duration?

    init(_ lock: LockReading) {
        self.lock = lock
        if case .held(let value, let nodes, let left) = lock.verdict {
            self.value = value
            self.nodes = nodes
            self.left = left
        } else {
            let stored = lock.snapshots.filter { $0.token != nil }
            value = LockTally.mostCommon(stored.compactMap(\.token))?.value ?? []
            nodes = stored.count
            // After the longest ttl, no key blocks the lock.
            left = stored.contains { $0.ttl == nil } ? nil : stored.compactMap(\.ttl).max()
        }
    }

    var state: String { "\(lock.label) \(nodes)/\(lock.snapshots.count)" }
    var ttl: String { left?.text ?? "never" }
    var holder: String { lock.verdict.cooldown?.summary(left: left) ?? Escaping.holder(value) }

    var json: LockRow {
        var row = LockRow(lock)
        row.holder = Escaping.token(value)
        row.holderName = LockValue.holderName(in: value)
        row.heldBy = nodes
        row.ttlMs = left?.milliseconds
        return row
    }

    /// The row of `redlock list`, with at most `limit` names of each kind of client.
    func cells(atMost limit: Int) -> [String] {
        let clients = lock.clientSentences(mostReaders: limit, mostWaiters: limit)
        let name = Escaping.argument(lock.title)
        if lock.isTurnstile { return [name, lock.label, "-", clients.first ?? "who waits is unknown"] }
        let namesReaders = value == LockValue.shared && !lock.readers.isEmpty
        return [name, state, ttl, ((namesReaders ? [] : [holder]) + clients).joined(separator: "; ")]
    }
}

/// Formats the output of `redlock list` page by page, as a table or as one JSON object.
struct LockListWriter {
    /// The width of the table, or nil for JSON. A table without a limit is for `grep`, so it has the names of all clients.
    let width: Int?
    private(set) var table = Table(ofNames: ["RESOURCE", "STATE", "TTL", "HOLDER"])
    private(set) var hasWrittenLocks = false

    /// The JSON object begins with its locks, and the summary's keys follow.
    private static let head = "{\n  \"locks\" : ["

    /// Formats the next page of locks for `redlock list`, as table rows or as a piece of the JSON output.
    mutating func text(of locks: [LockReading]) -> String {
        guard let width else { return json(of: locks.filter { !$0.isTurnstile }.map { ListedRow($0).json }) }
        guard !locks.isEmpty else { return "" }
        for lock in locks { table.add(ListedRow(lock).cells(atMost: width == .max ? .max : ClientTally.usualLimit)) }
        return table.nextLines(width: width).map { $0 + "\n" }.joined()
    }

    private mutating func json(of rows: [LockRow]) -> String {
        rows.map { row in
            defer { hasWrittenLocks = true }
            let lines = row.json(isPretty: true, snakeCase: true).utf8.split(separator: UInt8(ascii: "\n"))
            return (hasWrittenLocks ? "," : Self.head) + lines.map { "\n    " + Substring($0) }.joined()
        }.joined()
    }

    /// The text that ends the output, including the summary, which is known only after the last page of locks.
    func end(of list: LockList) -> String {
        if let width { return list.remarks(width: width).map { $0 + "\n" }.joined() }
        return (hasWrittenLocks ? "" : Self.head) + "\n  ],\(list.json(isPretty: true, snakeCase: true).trimmingPrefix("{"))\n"
    }
}
