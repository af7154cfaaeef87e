import RedlockCore

/// A caller's message to a coordinator, with the suspended call that waits for its answer.
///
/// The large cases are indirect, because every acquire and release would otherwise be copied at their size.
enum CoordinatorRequest {
    case acquire(LeaseRecord, SuspendedCall<Result<Void, RedlockError>>)
    case cancel(LeaseRecord)
    /// Gives provisional leases to their holder. `limit` is their `maximumHold`.
    indirect case beginHold([LeaseRecord], limit: Nanoseconds?, SetReports, SuspendedCall<Void>)
    /// Extends a held lease, or raises its fencing token, as the event says.
    indirect case change(LeaseRecord, LeaseEvent, SuspendedCall<Result<Void, RedlockError>>)
    /// Releases a lease. `isUnused` means that no work ran under it, so the lock is freed at once, despite the
    /// minimum hold time `atLeast`.
    case release(LeaseRecord, isUnused: Bool, SuspendedCall<Void>?)
    /// Ends a lease whose `Lease` object was deallocated without a release, and logs a warning.
    case drop(LeaseRecord)
    /// Resumes the caller once all earlier requests have been written to the nodes. Paced ones count only with `isPaced`.
    case whenWritten(isPaced: Bool, SuspendedCall<Void>)
    /// Sends commands outside the lock protocol, once the nodes have room for them.
    case poll(PendingPoll)
    /// Records a metrics event that belongs to no single lease, such as the end of a call for several locks.
    indirect case note(MetricsReport.Event)
    /// Adds to the gauge of waiting calls, or subtracts from it.
    case countWaiting(Int)
    /// Shuts the coordinator down, and gives holders this much time to finish. With `awaitsBodies`, those that run a body
    /// have until their validity ends.
    case shutDown(Nanoseconds, awaitsBodies: Bool, SuspendedCall<Void>?)
}

extension CoordinatorRequest {
    /// Answers a request that was sent to a closed coordinator. May be called on any thread.
    func refuse(at now: Instant) {
        switch self {
        case .acquire(let record, let call): call.resume(returning: .failure(record.shutDownError))
        case .change(let record, _, let call): call.resume(returning: .failure(record.shutDownErrorOfHolder))
        case .release(let record, _, let call):
            record.markReleased(at: now)
            record.notifyObservers(of: nil)
            call?.resume()
        case .shutDown(_, _, let call): call?.resume()
        case .whenWritten(_, let call), .beginHold(_, _, _, let call): call.resume()
        case .poll(let poll): poll.arrivals.finish()
        case .cancel, .drop, .note, .countWaiting: break
        }
    }
}
