import Synchronization

/// What has been logged and counted for a granted lock set. It has one holder, so an event that hits all of its locks is
/// reported once. The locks may belong to different coordinators.
final class SetReports: Sendable {
    enum Event { case loss, overrun, drop }

    private let reported = Mutex(Set<Event>())

    fileprivate func claim(_ event: Event) -> Bool { reported.withLock { $0.insert(event).inserted } }
}

extension LeaseRecord {
    /// Returns true if this lease must report `event`, and keeps the other locks of its set from doing so. Only for its coordinator.
    func claimReport(of event: SetReports.Event) -> Bool {
        guard !loopState.isProvisional else { return false }
        return loopState.setReports?.claim(event) ?? true
    }
}
