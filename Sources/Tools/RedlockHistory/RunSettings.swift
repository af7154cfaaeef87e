package import RedlockCore

/// What the checkers need to know of a run to judge refusals, time limits and `Redlock.outage`. All clients of a run share it.
package struct RunSettings: Hashable, Sendable {
    package let nodes: Int
    /// The clients' settings of these names.
    package let attemptTimeout: Nanoseconds
    package let maxTTL: Nanoseconds
    package let waiting: Nanoseconds
    package let waitingForNodes: Nanoseconds?
    /// How long a client may need to use a node again after a fault: to notice a dead connection, reconnect and retry.
    package let recovery: Nanoseconds
    /// How much later than the library's decision an event may be recorded, or reach a healthy node.
    package let slack: Nanoseconds
    /// X, by which the pause of a node that fails over is longer than a restart quarantine; nil if all nodes are plain.
    package let failoverOverlap: Nanoseconds?
    /// The longest round trip without a fault, which a client may take for the distance of a node;
    /// nil if distance plays no part in the run.
    package let distance: Nanoseconds?
    /// The longest pause of a process that is only the jitter of a real machine; nil in virtual time.
    package let jitter: Nanoseconds?

    package init(
        nodes: Int, attemptTimeout: Nanoseconds, maxTTL: Nanoseconds, waiting: Nanoseconds, waitingForNodes: Nanoseconds?,
        recovery: Nanoseconds, slack: Nanoseconds, failoverOverlap: Nanoseconds? = nil, distance: Nanoseconds? = nil,
        jitter: Nanoseconds? = nil
    ) {
        self.nodes = nodes
        self.attemptTimeout = attemptTimeout
        self.maxTTL = maxTTL
        self.waiting = waiting
        self.waitingForNodes = waitingForNodes
        self.recovery = recovery
        self.slack = slack
        self.failoverOverlap = failoverOverlap
        self.distance = distance
        self.jitter = jitter
    }

    /// The smallest number of nodes without which there is no quorum.
    var blockingNodes: Int { nodes - nodes / 2 }

    /// How long a call may go on after its waiting time. Stricter than Guarantees.md, whose longer limit is needed only if
    /// several rounds of one call each use up their time.
    var overtime: Nanoseconds { attemptTimeout * 2 + slack }

    /// What a tie-break may add to `overtime`, so that it has 16 round trips (LeaseMachine+Ties.swift).
    var allowanceForDistance: Nanoseconds { min(max((distance ?? .zero) * 16 - attemptTimeout * 2, .zero), attemptTimeout * 2) }

    /// How long a client may need to notice an outage. An idle client probes the nodes every two seconds, and a broken connection has a
    /// second to be made again.
    var detection: Nanoseconds { .seconds(3) + overtime }

    /// How long a key may stay that nobody deletes. An abandoned entry of a wait queue can still be handed the lock for two seconds, and
    /// the node's clock may be slewed.
    var keyLifetime: Nanoseconds { .seconds(2) + maxTTL * 9 / 8 + slack }

    /// The longest quarantine or pause, with the allowances for drift, slewing and an uptime in whole seconds.
    var quarantine: Nanoseconds { (maxTTL + (failoverOverlap ?? .zero)) * 9 / 8 + .seconds(2) }
}

/// What a fault does to a node, as one client or all of them see it.
package enum Impairment: String, Hashable, Sendable {
    /// The node certainly gives no votes.
    case down
    /// The node may be slow, or give no votes.
    case degraded
    /// The node is degraded, and may be quarantined afterwards: it restarts or fails over, or its clock is stepped.
    case restarting
    /// The node is degraded, and may lose data. Its pause is known to be over when the impairment ends.
    case failingOver
}
