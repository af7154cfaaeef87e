import RedlockCore
import RedlockNode

extension RedlockError.Code {
    /// The standard message for an error with this code: what happened to the lock, and what to do.
    var wording: ErrorWording {
        switch self {
        case .contended: .held(by: nil)
        case .expired: "the nodes granted \(.lockName) so late that its ttl was used up; use a longer ttl"
        case .lost: "the lease on \(.lockName) has ended; stop the work"
        case .cancelled: "the task that waited for \(.lockName) was cancelled"
        case .shutDown: "\(.lockName) cannot be locked, because the client was shut down"
        default: "\(.lockName) cannot be locked"
        }
    }
}

extension ErrorWording {
    /// The message for a lock that another client holds. `holder` is that client's name, if it is known.
    static func held(by holder: String?) -> ErrorWording {
        let name = holder.map(NodeFault.safe) ?? "another client"
        return "\(.lockName) is held by \(name)" + ErrorWording(remedy: "try again later")
    }

    /// The end of a message about a call whose wait a graceful shutdown has ended.
    static var waitEndedByShutdown: ErrorWording {
        ", and the call waits no longer because the service is shutting down" + ErrorWording(remedy: "to wait, set waitsThroughShutdown")
    }

    /// The message for a call that a graceful shutdown has cancelled.
    static var cancelledByShutdown: ErrorWording { "\(.lockName) is not locked yet" + waitEndedByShutdown }

    /// The message for a body whose lock was lost to the shutdown of its client.
    static var shutDownUnderBody: ErrorWording {
        "the client was shut down after the closure under \(.lockName) had begun, so it may have done some or all of its work"
    }

    /// The message for a lock whose release has shown that it was gone.
    static var goneBeforeRelease: ErrorWording { "\(.lockName) was gone before its release, so another client may have held it too" }

    /// The message for a lock that a call did not get, although it found no holder.
    static var tie: ErrorWording {
        let wording: ErrorWording = "the votes for \(.lockName) stayed tied between clients, and no holder was found in time; try again"
        return wording.blaming(.tie)
    }

    /// The message for a lock whose key belongs to another program.
    static var foreignKey: ErrorWording {
        let wording: ErrorWording =
            """
            \(.lockName) is the key of another program: it never expires, or is no text; that program may still use it, \
            so lock another name, or set a key prefix in all clients
            """
        return wording.blaming(.foreignKey)
    }
}

extension AcquireFailure {
    /// The public error code for this failure to acquire a lock.
    var code: RedlockError.Code {
        switch self {
        case .contended: .contended
        case .unreachable, .tied: .unreachable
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
    func lostError(_ reason: String) -> RedlockError { RedlockError(.lost, about: resource).adding(reason) }

    /// The error for a request for this lease that fails because the client was shut down.
    var shutDownError: RedlockError { RedlockError(.shutDown, about: resource) }

    /// The error for the holder of this lease after the client was shut down.
    var shutDownErrorOfHolder: RedlockError {
        RedlockError(.shutDown, about: resource, "the lease on \(.lockName) is no longer renewed, because the client was shut down")
    }
}
