import RedlockCore
import RedlockNode

extension RedlockError.Code {
    /// The standard message for an error with this code: what happened to the lock on `resource`, and what to do.
    ///
    /// - Parameters:
    ///   - holder: The name of the client that holds the lock, if it is known.
    ///   - forEver: Whether the lock's key belongs to another program, so that waiting will never help.
    func sentence(about resource: String, heldBy holder: String? = nil, forEver: Bool = false) -> String {
        let name = "\"\(NodeFault.safe(resource))\""
        return switch self {
        case .contended where forEver:
            "\(name) is the key of another program: it never expires, or is no text; lock another name, or delete that key on every node"
        case .contended: "\(name) is held by \(holder.map(NodeFault.safe) ?? "another client"); try again later"
        case .expired: "the nodes granted \(name) so late that its ttl was used up; use a longer ttl"
        case .lost: "the lease on \(name) is over; stop the work"
        case .cancelled: "the task that waited for \(name) was cancelled"
        case .shutDown: "\(name) cannot be locked, because the client was shut down"
        default: "\(name) cannot be locked"
        }
    }
}

extension AcquireFailure {
    /// The public error code for this failure to acquire a lock.
    var code: RedlockError.Code {
        switch self {
        case .contended: .contended
        case .unreachable: .unreachable
        case .expired: .expired
        case .cancelled: .cancelled
        }
    }
}

extension ExtensionFailure {
    /// The public error code for this failure to extend a lease.
    var code: RedlockError.Code {
        switch self {
        case .contended: .contended
        case .unreachable, .underWay: .unreachable
        case .refused, .notHeld: .lost
        }
    }
}

extension LeaseRecord {
    /// A `lost` error for this lease, with `reason` appended to the standard message.
    func lostError(_ reason: String) -> RedlockError {
        RedlockError(.lost, RedlockError.Code.lost.sentence(about: resource), resource: resource).adding(reason)
    }

    /// The error for a request on this lease that fails because the client was shut down.
    var shutDownError: RedlockError {
        RedlockError(.shutDown, RedlockError.Code.shutDown.sentence(about: resource), resource: resource)
    }
}
