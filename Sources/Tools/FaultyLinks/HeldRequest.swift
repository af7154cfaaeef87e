import NIOCore
import Synchronization

/// Bytes of a client that a link has intercepted. Whatever follows them on their connection waits too, and is delivered with them.
///
/// Links know no protocol. But a client that waits for each answer has exactly one request under way, so these bytes are that request.
package final class HeldRequest: Sendable {
    private let eventLoop: any EventLoop
    private let stream: NIOLoopBound<LinkStream>
    private let answered = Atomic(false)
    private let abandoned = Atomic(false)
    /// Tells this request's connection from others, for as long as the request is kept.
    package let connection: ObjectIdentifier
    /// Whether these bytes came before the answer to the previous ones.
    package let followsUnanswered: Bool

    init(in stream: LinkStream, on eventLoop: any EventLoop, followsUnanswered: Bool) {
        connection = ObjectIdentifier(stream)
        self.followsUnanswered = followsUnanswered
        self.eventLoop = eventLoop
        self.stream = NIOLoopBound(stream, eventLoop: eventLoop)
    }

    /// Whether the server has sent anything, or closed the connection, since the delivery.
    package var isAnswered: Bool { answered.load(ordering: .relaxed) }

    func noteAnswer() { answered.store(true, ordering: .relaxed) }

    /// Whether the sender has closed its connection while the request was held back.
    package var isAbandoned: Bool { abandoned.load(ordering: .relaxed) }

    func noteAbandonment() { abandoned.store(true, ordering: .relaxed) }

    /// Lets the bytes pass, even if their sender has disconnected. Returns false if the server has closed the connection.
    @discardableResult package func deliver() async -> Bool {
        (try? await eventLoop.submit { self.stream.value.release(self) }.get()) ?? false
    }
}
