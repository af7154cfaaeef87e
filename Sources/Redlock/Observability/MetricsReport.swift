import RedlockCore

/// What happened in a lane since its last report, and how it stands now. Made for metrics.
struct MetricsReport: Sendable {
    enum Event: Sendable {
        /// A call for a lock has ended: with the lock if there is no `failure`. Somebody else had it at first if it `wasTaken`.
        case acquired(failure: RedlockError.Code?, after: Nanoseconds, attempts: Int, wasTaken: Bool)
        /// A call has joined those of its process that wait for the same lock. They are now this many.
        case joinedWaitQueue(length: Int)
        /// A lease has ended, by its release or otherwise.
        case ended(after: Nanoseconds)
        /// A holder was told to stop.
        case lost(LeaseLoss)
        /// An extension succeeded, when the lease was valid for only this long.
        case extended(left: Nanoseconds)
        case extensionFailed(ExtensionFailure)
        /// A fencing token needed a second round.
        case raised
        /// A node has answered a small question.
        case answered(NodeID, after: Nanoseconds)
    }

    /// Numbers that go up and down.
    struct Levels: Sendable {
        /// Calls that have no lock yet, and leases that are held.
        var waiting = 0
        var held = 0
        var nodes: [Node] = []
    }

    struct Node: Sendable {
        /// 1 if the node can be asked for locks.
        var connections = 0
        /// Requests that it has not answered.
        var requests = 0
        /// How long its votes will be ignored.
        var quarantine = Nanoseconds.zero
    }

    var events: [Event] = []
    var levels: Levels
    /// The levels of the last report. Lanes and clients share their gauges, so each adds what has changed.
    var before: Levels
}
