import RedlockCore

/// The message of a `RedlockError` before the lock's name is filled in: `"the lease on \(.lockName) is over"`.
///
/// The name stays open because the caller may know the lock by another one, as with the permit of a semaphore.
struct ErrorWording: Sendable {
    typealias StringInterpolation = ErrorWording

    enum Placeholder { case lockName }

    /// The texts before, between and after the placeholders. Never empty.
    private var pieces = [""]
    /// What the message blames, for code that must react to it.
    private(set) var cause: RedlockError.Cause?
    /// The next step, which ends the message. It is kept apart where a later caller may know a better one.
    private var remedy: String?

    init(remedy: String) { self.remedy = remedy }

    /// The message about the lock on `resource`, or about all locks if that is nil.
    func text(about resource: String?) -> String {
        let statement = pieces.joined(separator: resource.map(Quoting.inMessage) ?? "anything")
        return remedy.map { "\(statement); \($0)" } ?? statement
    }

    /// Returns a copy that has this cause.
    func blaming(_ cause: RedlockError.Cause) -> ErrorWording {
        var wording = self
        wording.cause = cause
        return wording
    }

    static func + (first: ErrorWording, second: ErrorWording) -> ErrorWording {
        var wording = first
        wording.appendInterpolation(second)
        return wording
    }
}

extension ErrorWording: ExpressibleByStringInterpolation, StringInterpolationProtocol {
    init(stringLiteral text: String) { pieces = [text] }
    init(stringInterpolation: ErrorWording) { self = stringInterpolation }
    init(literalCapacity: Int, interpolationCount: Int) {}

    mutating func appendLiteral(_ text: String) { pieces[pieces.count - 1] += text }
    mutating func appendInterpolation(_ value: some CustomStringConvertible) { appendLiteral(value.description) }
    mutating func appendInterpolation(_: Placeholder) { pieces.append("") }

    /// Appends `other`. If that has a remedy, it replaces this one's.
    mutating func appendInterpolation(_ other: ErrorWording) {
        if let remedy, other.remedy == nil { appendLiteral("; \(remedy)") }
        appendLiteral(other.pieces[0])
        pieces += other.pieces.dropFirst()
        cause = cause ?? other.cause
        remedy = other.remedy
    }
}
