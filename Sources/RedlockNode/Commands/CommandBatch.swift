package import NIOCore
package import RedlockCore

/// The requests of one tick of a lane, encoded once. Every node gets the same bytes.
///
/// Requests to the same nodes form a run, and a node gets its runs in order. Usually everything goes to all nodes.
/// One write for each command instead would cost 6 to 8 times the CPU.
/// Each request carries its ticket, so the replies that a node owes always match what was written to it.
package struct CommandBatch {
    package struct Run {
        package let nodes: NodeSet
        package var bytes: Range<Int>
        /// The tickets of these requests, in the order of the bytes.
        package var tickets: Range<Int>
        /// Whether one of them asks for a new lock.
        var asksForLocks = false
        /// Where `TIME` ends, if it follows the requests, and then `INFO replication`.
        var clockEnd = 0
        var mastershipEnd = 0
        /// The next request to the same nodes begins another run, so that the client can go on with these while the server works on those.
        var isFull: Bool { tickets.count >= 256 }
    }

    package private(set) var buffer: ByteBuffer
    package private(set) var runs: [Run] = []
    package private(set) var tickets: [NodeTicket] = []
    /// Follows every token: the holder's name.
    private let suffix: [UInt8]
    private let usesScripts: Bool

    /// - Parameters:
    ///   - holder: the holder's name, stored with every lock; nil for none.
    ///   - usesScripts: if not, there is nothing but locks that one client has alone, without fencing, line and longer ttls.
    package init(allocator: ByteBufferAllocator, holder: String? = nil, usesScripts: Bool = true) {
        buffer = allocator.buffer(capacity: 4096)
        suffix = LockValue.suffix(holder)
        self.usesScripts = usesScripts
    }

    package var isEmpty: Bool { runs.isEmpty }

    /// Adds what the last run's new locks depend on (Protocol.md#votes). Otherwise each node has to be asked in a write of its own.
    package mutating func end() {
        guard let last = runs.indices.last, runs[last].asksForLocks, runs[last].clockEnd == 0 else { return }
        buffer.writeBytes(Self.clock)
        runs[last].clockEnd = buffer.writerIndex
        buffer.writeBytes(Self.mastership)
        runs[last].mastershipEnd = buffer.writerIndex
    }

    /// Whether the server's clock was set.
    static let clock = Array("*1\r\n$4\r\nTIME\r\n".utf8)
    /// Whether it was a replica for a moment.
    static let mastership = Array("*2\r\n$4\r\nINFO\r\n$11\r\nreplication\r\n".utf8)

    package mutating func clear() {
        buffer.clear()
        runs.removeAll(keepingCapacity: true)
        tickets.removeAll(keepingCapacity: true)
    }

    /// How a script is named: by its digest, or in full if the node has forgotten it.
    package enum ScriptForm: Sendable { case digest, source }

    /// Appends a request of a round.
    /// - Parameters:
    ///   - isShared: whether others may hold the lock too.
    ///   - hint: the client's wall clock in microseconds, for the fencing token. Safety does not depend on it.
    ///   - fence: the fencing token, if an extension must also keep the counter; 0 if not.
    package mutating func append(
        _ request: NodeRequest, key: LockKey, isShared: Bool = false, fences: FencingParameters, hint: Int64, fence: UInt64 = 0,
        at place: QueuePosition? = nil, as form: ScriptForm = .digest,
        to nodes: NodeSet, _ ticket: NodeTicket
    ) {
        let suffix = suffix
        switch request {
        case .acquire(let token, let ttl, _) where isShared:
            call(LockScripts.acquireShared, form, key, arguments: 2, to: nodes, ticket) { out in
                out.bulk(token, suffix)
                out.bulk(ttl.wholeMilliseconds)
            }
        case .acquire(let token, let ttl, fencing: false):
            // The command that every Redlock library uses.
            write(to: nodes, ticket, capacity: key.name.utf8.count + suffix.count + 160) { out in
                out.literal("*6\r\n$3\r\nSET\r\n")
                out.bulk(key.name)
                out.bulk(token, suffix)
                out.literal("$2\r\nNX\r\n$2\r\nPX\r\n")
                out.bulk(ttl.wholeMilliseconds)
            }
        case .acquire(let token, let ttl, fencing: true):
            call(LockScripts.acquire, form, key, fenced: true, arguments: 5, to: nodes, ticket) { out in
                out.bulk(token, suffix)
                out.bulk(ttl.wholeMilliseconds)
                out.bulk(hint)
                out.bulk(fences.hintClamp.count / 1_000)
                out.bulk(fences.timeToLive.wholeMilliseconds)
            }
        case .enqueue(let token, let ttl, let old, let fencing):
            guard let place else { preconditionFailure("nobody stands in line without a place") }
            call(LockScripts.enqueue, form, key, arguments: 9, to: nodes, ticket) { out in
                out.bulk(token, suffix)
                out.bulk(ttl.wholeMilliseconds)
                out.bulk(place.member, suffix)
                out.bulk(place.since)
                if let old { out.bulk(old, suffix) } else { out.literal("$0\r\n\r\n") }
                out.bulk(place.listens ? (isShared ? 3 : 5) : (isShared ? 2 : 0))
                out.bulk(fencing ? max(hint, 1) : 0)
                out.bulk(fences.hintClamp.count / 1_000)
                out.bulk(fences.timeToLive.wholeMilliseconds)
            }
        case .raise(let token, let fence):
            call(LockScripts.raise, form, key, fenced: true, arguments: 3, to: nodes, ticket) { out in
                out.bulk(token, suffix)
                out.bulk(Int64(clamping: fence))
                out.bulk(fences.timeToLive.wholeMilliseconds)
            }
        case .probeHolder:
            write(to: nodes, ticket, capacity: key.name.utf8.count + 40) { out in
                out.literal("*2\r\n$3\r\nGET\r\n")
                out.bulk(key.name)
            }
        case .extend(let token, let ttl) where !usesScripts:
            replace(token, key, ttl: ttl, to: nodes, NodeTicket(.plainExtend, lease: ticket.lease, round: ticket.round))
        case .extend(let token, let ttl):
            let script = isShared ? LockScripts.extendShared : LockScripts.extend
            call(script, form, key, arguments: fence > 0 ? 4 : 2, to: nodes, ticket) { out in
                out.bulk(token, suffix)
                out.bulk(ttl.wholeMilliseconds)
                if fence > 0 {
                    out.bulk(fences.timeToLive.wholeMilliseconds)
                    out.bulk(Int64(clamping: fence))
                }
            }
        }
    }

    /// Appends a compare-and-delete.
    /// - Parameters:
    ///   - member: the name in the line, if the token stood there.
    ///   - rest: how long the nodes keep the key before it expires, instead of deleting it.
    package mutating func append(
        releaseOf token: LockToken, standingAs member: LockToken? = nil, keepingFor rest: Nanoseconds = .zero, key: LockKey,
        isShared: Bool = false, as form: ScriptForm = .digest, to nodes: NodeSet, _ ticket: NodeTicket
    ) {
        guard usesScripts else {
            return replace(
                token, key, ttl: rest > .zero ? rest + .milliseconds(1) : nil, to: nodes,
                NodeTicket(.plainRelease, lease: ticket.lease, round: ticket.round))
        }
        let suffix = suffix
        let arguments = rest > .zero ? 3 : member == nil ? 1 : 2
        call(isShared ? LockScripts.releaseShared : LockScripts.release, form, key, arguments: arguments, to: nodes, ticket) { out in
            out.bulk(token, suffix)
            if let member { out.bulk(member, suffix) } else if arguments == 3 { out.literal("$0\r\n\r\n") }
            if arguments == 3 { out.bulk(rest.wholeMilliseconds + 1) }
        }
    }

    /// Extends or deletes a lock without a script, if it is still ours (Protocol.md#without-scripts).
    ///
    /// - Parameter ttl: nil for an expiry in the past, with which the node deletes the key at once.
    private mutating func replace(_ token: LockToken, _ key: LockKey, ttl: Nanoseconds?, to nodes: NodeSet, _ ticket: NodeTicket) {
        let suffix = suffix
        write(to: nodes, ticket, capacity: key.name.utf8.count + 2 * suffix.count + 240) { out in
            out.literal("*7\r\n$3\r\nSET\r\n")
            out.bulk(key.name)
            out.bulk(token, suffix)
            out.literal("$4\r\nIFEQ\r\n")
            out.bulk(token, suffix)
            out.literal(ttl == nil ? "$4\r\nPXAT\r\n" : "$2\r\nPX\r\n")
            out.bulk(ttl?.wholeMilliseconds ?? 1)
        }
    }

    private mutating func call(
        _ script: LockScript, _ form: ScriptForm, _ key: LockKey, fenced: Bool = false, arguments: Int, to nodes: NodeSet,
        _ ticket: NodeTicket, _ writeArguments: (inout RESPWriter) -> Void
    ) {
        let keys = fenced ? 2 : 1
        let body = form == .source ? script.source : script.digest
        write(to: nodes, ticket, capacity: body.utf8.count + keys * (key.name.utf8.count + 40) + arguments * 40 + 3 * suffix.count + 80) {
            out in
            out.array(3 + keys + arguments)
            out.literal(form == .source ? "$4\r\nEVAL\r\n" : "$7\r\nEVALSHA\r\n")
            out.bulk(body)
            out.bulk(Int64(keys))
            out.bulk(key.name)
            if fenced { out.bulk(LockKey.fencePrefix, key.name) }
            writeArguments(&out)
        }
    }

    private mutating func write(to nodes: NodeSet, _ ticket: NodeTicket, capacity: Int, _ body: (inout RESPWriter) -> Void) {
        if runs.last?.nodes != nodes || runs.last?.isFull == true {
            end()
            let (start, first) = (buffer.writerIndex, tickets.count)
            runs.append(Run(nodes: nodes, bytes: start..<start, tickets: first..<first))
        }
        buffer.writeRESP(capacity: capacity, body)
        tickets.append(ticket)
        let last = runs.count - 1
        runs[last].bytes = runs[last].bytes.lowerBound..<buffer.writerIndex
        runs[last].tickets = runs[last].tickets.lowerBound..<tickets.count
        if ticket.kind.asksForLock { runs[last].asksForLocks = true }
    }
}
