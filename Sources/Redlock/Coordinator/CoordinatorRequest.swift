import RedlockCore

enum CoordinatorRequest {
    case acquire(LeaseRecord, SuspendedCall<Result<Void, RedlockError>>)
    case cancel(LeaseRecord)
    /// A longer ttl, or a larger fencing token.
    case change(LeaseRecord, LeaseEvent, SuspendedCall<Result<Void, RedlockError>>)
    /// `isUnused` if nobody has worked under the lease.
    case release(LeaseRecord, isUnused: Bool, SuspendedCall<Void>?)
    /// A lease was dropped without a release.
    case drop(LeaseRecord)
    /// Resumes when the requests before it are written.
    case whenWritten(SuspendedCall<Void>)
    /// Something for the metrics that no lease can tell.
    case note(MetricsReport.Event)
    /// The client shuts down. Holders have this much time to finish.
    case shutDown(Nanoseconds, SuspendedCall<Void>?)
}

extension CoordinatorRequest {
    /// The answer of a closed lane. Called on any thread.
    func refuse(at now: Instant) {
        switch self {
        case .acquire(let record, let waiter): waiter.resume(returning: .failure(record.shutDownError))
        case .change(let record, _, let waiter): waiter.resume(returning: .failure(record.shutDownError))
        case .release(let record, _, let waiter):
            record.markReleased(at: now)
            record.tell(nil)
            waiter?.resume()
        case .shutDown(_, let waiter): waiter?.resume()
        case .whenWritten(let waiter): waiter.resume()
        case .cancel, .drop, .note: break
        }
    }
}
