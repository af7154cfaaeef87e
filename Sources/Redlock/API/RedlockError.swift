import RedlockNode

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// Why a lock was not obtained, not extended, or not kept.
///
/// It never contains passwords or lock tokens, so you can log it. You can also make one yourself, for a fake in your tests.
public struct RedlockError: Error, Sendable {
    /// The kind of failure.
    public struct Code: Sendable, Hashable, CustomStringConvertible {
        private enum Value: String { case contended, unreachable, expired, lost, nested, cancelled, shutDown, invalidConfiguration }
        private let value: Value

        /// Another client holds the lock, or tried to take it at the same time. Worth retrying.
        public static let contended = Code(value: .contended)
        /// Too few nodes can vote: they are down, silent or recently restarted. Worth retrying when they are back.
        public static let unreachable = Code(value: .unreachable)
        /// The nodes granted the lock so late that its ttl was used up. Worth retrying with a longer ttl.
        public static let expired = Code(value: .expired)
        /// The lease is over, and another client may hold the lock. Stop the work.
        public static let lost = Code(value: .lost)
        /// A `withLock` around this call holds the lock, so the call would wait for itself forever. Use
        /// `withLock(options: .reentrant)`.
        public static let nested = Code(value: .nested)
        /// The task was cancelled while it waited, or the service began to end. The lock is not held.
        ///
        /// Callers look for this code, so the error can't be a `CancellationError`. If a framework looks for one, begin your `catch` with
        /// `try Task.checkCancellation()`.
        public static let cancelled = Code(value: .cancelled)
        /// The client was shut down.
        public static let shutDown = Code(value: .shutDown)
        /// The request or the configuration cannot work. The message says what to change.
        public static let invalidConfiguration = Code(value: .invalidConfiguration)

        /// The name of the code.
        public var description: String { value.rawValue }
    }

    /// The kind of failure.
    public let code: Code
    /// What happened and what to do about it, in one sentence, without the nodes.
    public let message: String
    /// The lock that this error concerns; nil if it concerns the configuration.
    public let resource: String?
    /// What each node answered in the last attempt. Empty if no node was involved.
    public let nodes: [NodeReport]
    /// The number of attempts.
    public let attempts: Int
    /// The time since the request began.
    public let elapsed: Duration
    /// The error of a `withLock` body that failed after it was told to stop; nil in all other cases.
    ///
    /// The text of this error only names its type, because the body's error may contain secrets.
    public let underlyingError: (any Error)?

    /// Makes an error.
    ///
    /// ```swift
    /// throw RedlockError(.contended, "a fake client holds the lock", resource: "orders/42")
    /// ```
    ///
    /// - Parameters:
    ///   - code: the kind of failure.
    ///   - message: what happened and what to do about it.
    ///   - resource: the lock that the error concerns.
    ///   - nodes: what each node answered.
    ///   - attempts: the number of attempts.
    ///   - elapsed: the time since the request began.
    ///   - underlyingError: the error of the `withLock` body.
    public init(
        _ code: Code, _ message: String, resource: String? = nil, nodes: [NodeReport] = [], attempts: Int = 0, elapsed: Duration = .zero,
        underlyingError: (any Error)? = nil
    ) {
        self.code = code
        self.message = message
        self.resource = resource
        self.nodes = nodes
        self.attempts = attempts
        self.elapsed = elapsed
        self.underlyingError = underlyingError
    }
}

extension RedlockError {
    /// The same error with a further clause in its message.
    func adding(_ clause: String) -> RedlockError { with("\(message): \(clause)") }

    /// Whether a call that waits for its lock goes on.
    var isRetryable: Bool { [.contended, .unreachable, .expired].contains(code) }

    /// The same error, with what the body threw after it was told to stop.
    func causing(_ error: any Error) -> RedlockError { with(message, underlyingError: error) }

    /// The same error about what the caller knows, and not about the lock behind it.
    func naming(_ name: String, insteadOf lock: String) -> RedlockError {
        with(message.replacing("\"\(NodeFault.safe(lock))\"", with: "\"\(NodeFault.safe(name))\""), resource: name)
    }

    private func with(_ message: String, resource: String? = nil, underlyingError: (any Error)? = nil) -> RedlockError {
        RedlockError(
            code, message, resource: resource ?? self.resource, nodes: nodes, attempts: attempts, elapsed: elapsed,
            underlyingError: underlyingError ?? self.underlyingError)
    }
}

extension RedlockError: Equatable, Hashable {
    /// Compares everything. Underlying errors are equal if their types and descriptions are.
    public static func == (a: RedlockError, b: RedlockError) -> Bool {
        a.code == b.code && a.message == b.message && a.resource == b.resource && a.nodes == b.nodes && a.attempts == b.attempts
            && a.elapsed == b.elapsed && a.underlyingText == b.underlyingText
    }

    private var underlyingText: String? { underlyingError.map { "\(type(of: $0)): \($0)" } }

    /// Hashes the code, the message and the resource.
    public func hash(into hasher: inout Hasher) {
        hasher.combine(code)
        hasher.combine(message)
        hasher.combine(resource)
    }
}

extension RedlockError: CustomStringConvertible, CustomDebugStringConvertible {
    /// One line that says what happened, where, and what to do.
    public var description: String { "\(code): \(details)" }

    /// The same without the code.
    var details: String {
        var text = message
        if attempts > 0 { text += " (\(attempts) \(attempts == 1 ? "attempt" : "attempts") in \(elapsed.milliseconds) ms)" }
        // If another client holds the lock, the nodes say nothing else.
        if code != .contended { text += answers.map { "; " + $0 }.joined() }
        // Every body that stops when it is told to throws this one.
        if let underlyingError, !(underlyingError is CancellationError) { text += "; the body then threw \(type(of: underlyingError))" }
        return text
    }

    /// What the nodes answered: once for all that answered the same, and without those that did their part.
    private var answers: [String] {
        var groups: [(first: NodeReport, nodes: [String])] = []
        for node in nodes where node.outcome != .granted && (node.reason != nil || node.outcome == .refused) {
            if let reason = node.reason, message.contains(reason) { continue }
            if let index = groups.firstIndex(where: { $0.first.outcome == node.outcome && $0.first.reason == node.reason }) {
                groups[index].nodes.append(node.node)
            } else {
                groups.append((node, [node.node]))
            }
        }
        return groups.map { first, nodes in
            nodes.count == 1 ? "\(first)" : "\(nodes.joined(separator: ", ")): \(first.reason ?? first.outcome.rawValue)"
        }
    }

    /// The same with a line for every node.
    public var debugDescription: String {
        let width = nodes.map(\.node.count).max() ?? 0
        let rows = nodes.map { node in
            "  \(node.node)\(String(repeating: " ", count: width - node.node.count))  \(node.outcome.rawValue)\(node.reason.map { ": \($0)" } ?? "")"
        }
        return (["\(code): \(message)"] + rows).joined(separator: "\n")
    }
}

extension RedlockError: LocalizedError {
    /// The message, so that `localizedDescription` says it.
    public var errorDescription: String? { message }
}

extension Duration {
    /// Whole milliseconds, rounded down.
    var milliseconds: Int64 {
        let (seconds, attoseconds) = components
        return seconds.multipliedReportingOverflow(by: 1_000).partialValue + attoseconds / 1_000_000_000_000_000
    }
}
