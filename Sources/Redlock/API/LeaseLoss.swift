extension Redlock {
    /// Why a holder must stop.
    public struct LeaseLoss: Sendable, Hashable, CustomStringConvertible {
        private enum Reason: String, CaseIterable {
            case refused = "most nodes have another holder, or an operator took the lock away"
            case unreachable = "too few nodes answered in time to extend the lease"
            case paused = "this process did not run for so long that the lease ended"
            case maximumHold = "the lease reached its maximum hold time"
            case notExtended = "nobody extended the lease"
            case shutDown = "the client was shut down"
        }

        private let reason: Reason
        /// What happened this time, if more is known than the reason.
        private let story: String?

        private init(_ reason: Reason, _ story: String? = nil) { (self.reason, self.story) = (reason, story) }

        /// The same loss, with what happened this time.
        func saying(_ story: String) -> LeaseLoss { LeaseLoss(reason, story) }
    }
}

extension LeaseLoss {
    /// The lock was taken away: an operator released it by force, or its keys were deleted or overwritten.
    ///
    /// Another client may already hold the lock, so ``Lease/isValid`` is false at once.
    public static let refused = LeaseLoss(.refused)
    /// Too few nodes agreed to an extension in time.
    public static let unreachable = LeaseLoss(.unreachable)
    /// The process was stopped, or its machine was suspended, until it was too late to extend the lease.
    public static let paused = LeaseLoss(.paused)
    /// ``LeaseOptions/maximumHold`` is over.
    public static let maximumHold = LeaseLoss(.maximumHold)
    /// The lease does not extend itself, and its holder did not extend it in time.
    public static let notExtended = LeaseLoss(.notExtended)
    /// The client was shut down.
    public static let shutDown = LeaseLoss(.shutDown)

    /// For metrics.
    static let all = Reason.allCases.map { LeaseLoss($0) }
    var name: String { "\(reason)" }

    /// Compares the reasons, and not what happened in detail.
    public static func == (a: LeaseLoss, b: LeaseLoss) -> Bool { a.reason == b.reason }

    /// Hashes the reason.
    public func hash(into hasher: inout Hasher) { hasher.combine(reason) }

    /// The reason in words.
    public var description: String { story ?? reason.rawValue }
}
