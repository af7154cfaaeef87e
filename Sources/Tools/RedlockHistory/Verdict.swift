package import RedlockCore

/// What a checker found.
package enum Verdict: Hashable, Sendable {
    case valid
    /// The property was violated; here is where.
    case invalid([Evidence])
    /// The history does not say enough to tell.
    case unknown(String)

    /// What was violated; empty if nothing.
    package var evidence: [Evidence] { if case .invalid(let evidence) = self { evidence } else { [] } }

    /// Why the verdict is unknown; nil if it is known.
    package var lack: String? { if case .unknown(let lack) = self { lack } else { nil } }
}

/// One violation: what is wrong, when, and the leases involved.
package struct Evidence: Hashable, Sendable {
    package let sentence: String
    package let at: Instant
    package let leases: [Int]
    /// The time within which something had to happen, and did not. Nil for a violation of safety, so that `Starvation` explains none.
    package let wait: ClosedRange<Instant>?

    package init(_ sentence: String, at: Instant, leases: [Int] = [], wait: ClosedRange<Instant>? = nil) {
        self.sentence = sentence
        self.at = at
        self.leases = leases
        self.wait = wait
    }
}
