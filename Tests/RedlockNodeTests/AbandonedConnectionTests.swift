import NIOCore
import NIOEmbedded
import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

/// Which replaced connections get their rollbacks and a graceful close.
@Suite(.takesTurns) struct AbandonedConnectionTests {
    private final class Wire: NodeWire {
        var events: [String] = []
        var isWritable = true
        let certificateEnd: Int64? = nil

        func write(_ bytes: ByteBuffer) { events.append("write") }
        func flush() {}
        func close() { events.append("close") }
        func abort() { events.append("abort") }
    }

    private let wire = Wire()
    private let loop = EmbeddedEventLoop()

    private func abandon(_ tickets: NodeTicket...) -> AbandonedConnection? { AbandonedConnection(wire, unanswered: tickets, on: loop) }

    private func rollback(of lease: UInt32) -> CommandBatch {
        var batch = CommandBatch(allocator: ByteBufferAllocator())
        let ticket = NodeTicket(.release, lease: lease, round: 6)
        batch.append(releaseOf: LockToken(high: 1, low: 2), key: LockKey("a"), to: NodeSet([NodeID(0)]), ticket)
        return batch
    }

    @Test func `the socket closes gracefully after the last rollback`() throws {
        let connection = try #require(abandon(NodeTicket(.acquire, lease: 1, round: 5), NodeTicket(.fencedAcquire, lease: 2, round: 5)))
        connection.write(rollback(of: 1))
        #expect(wire.events == ["write"])
        connection.write(rollback(of: 2))
        loop.advanceTime(by: .seconds(2))
        #expect(wire.events == ["write", "write", "close"])
    }

    @Test func `a request that gets no rollback in time has its socket aborted`() throws {
        // The rollback of an earlier attempt undoes nothing, even if it was written later.
        let connection = try #require(abandon(NodeTicket(.acquire, lease: 1, round: 5), NodeTicket(.release, lease: 1, round: 4)))
        connection.closeIfUndone()
        loop.advanceTime(by: .seconds(2))
        #expect(wire.events == ["abort"] && !connection.awaitsRollback(of: 1, requestedIn: RoundID(5)))
    }

    @Test func `a rollback that the socket has already is enough`() throws {
        try #require(abandon(NodeTicket(.acquire, lease: 1, round: 5), NodeTicket(.release, lease: 1, round: 6))).closeIfUndone()
        loop.advanceTime(by: .seconds(2))
        #expect(wire.events == ["close"])
    }

    @Test func `a connection with an extension, a queue entry or a backlog isn't kept`() {
        let request = NodeTicket(.acquire, lease: 1, round: 5)
        for kind in [NodeTicket.Kind.extend, .plainExtend, .enqueue] {
            #expect(abandon(request, NodeTicket(kind, lease: 2, round: 5)) == nil)
        }
        wire.isWritable = false
        #expect(abandon(request) == nil)
    }
}
