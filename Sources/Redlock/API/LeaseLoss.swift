import RedlockCore

extension Redlock {
    /// The reason why a holder must stop its work, as returned by ``Lease/waitForLoss()``.
    ///
    /// Compare a loss with the static values, such as ``unreachable``. Its ``description`` may include details about
    /// the incident.
    ///
    /// ## Topics
    ///
    /// ### Reasons
    ///
    /// - ``refused``
    /// - ``unreachable``
    /// - ``paused``
    /// - ``maximumHold``
    /// - ``notExtended``
    /// - ``shutDown``
    public struct LeaseLoss: Sendable, Hashable, CustomStringConvertible {
        private enum Reason: String, CaseIterable {
            case refused = "the nodes lost the lock's key, or it was released by force; another client may hold the lock"
            case unreachable = "too few nodes responded in time to renew the lease"
            case paused = "this process did not run for so long that the lease expired"
            case maximumHold = "the lease reached its maximum hold time"
            case notExtended = "nobody extended the lease"
            case shutDown = "the client was shut down"
        }

        private let reason: Reason
        /// A description of how this particular lease was lost, which replaces the standard text for the reason; nil if
        /// there is none.
        private let detail: String?

        private init(_ reason: Reason, detail: String? = nil) {
            self.reason = reason
            self.detail = detail
        }

        /// Returns a loss with the same reason and a description of this particular incident.
        func saying(_ detail: String) -> LeaseLoss { LeaseLoss(reason, detail: detail) }
    }
}

extension LeaseLoss {
    /// The nodes rejected a renewal, because the lock's keys were evicted, deleted or overwritten, or because the lock
    /// was released by force.
    ///
    /// Another client may already hold the lock, so ``Lease/isValid`` becomes false immediately.
    public static let refused = LeaseLoss(.refused)
    /// Too few nodes confirmed a renewal before the holder had to stop.
    public static let unreachable = LeaseLoss(.unreachable)
    /// The process stalled, or its machine was suspended, until it was too late to renew the lease.
    public static let paused = LeaseLoss(.paused)
    /// Automatic renewal stopped because the lease reached ``LeaseOptions/maximumHold``.
    public static let maximumHold = LeaseLoss(.maximumHold)
    /// Automatic renewal is off for this lease, and its holder didn't renew it in time.
    public static let notExtended = LeaseLoss(.notExtended)
    /// The client was shut down while the lease was held.
    public static let shutDown = LeaseLoss(.shutDown)

    /// The loss that only the replies to a release have revealed.
    static let goneAtRelease = refused.saying("its key was deleted, evicted or released by force; run `redlock doctor`")

    /// One `LeaseLoss` for each reason why a lease can be lost, so that the metrics can create all of their
    /// counters in advance.
    static let all = Reason.allCases.map { LeaseLoss($0) }
    /// The identifier of the reason, as metrics and traces report it.
    var name: String { "\(reason)" }

    /// Compares two losses by their reasons, and ignores the details of the incidents.
    public static func == (a: LeaseLoss, b: LeaseLoss) -> Bool { a.reason == b.reason }

    /// Hashes the reason, and ignores the details of the incident.
    public func hash(into hasher: inout Hasher) { hasher.combine(reason) }

    /// A human-readable explanation of the loss, including any known details about the incident.
    public var description: String { Quoting.oneLine(detail ?? reason.rawValue) }
}
