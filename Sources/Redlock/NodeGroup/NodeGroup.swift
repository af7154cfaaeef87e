import NIOCore
import RedlockCore
import RedlockNode

/// All nodes as one: which of them take requests, and what is on its way to them. Belongs to its lane.
struct NodeGroup {
    /// The lane owns this state, hence `unowned`.
    unowned let coordinator: QuorumCoordinator
    let nodes: [NodeClient]
    let handovers: HandoverSubscription
    let configuration: ValidatedConfiguration
    let logger: LogQueue

    /// The requests of this tick. They are written together, once to each node.
    var batch: CommandBatch
    /// Which nodes take what.
    private(set) var availability = NodeAvailability.nobody
    /// Enough nodes give votes for a quorum, but no quorum answers promptly. A new attempt would spend its time in their queues.
    private(set) var isBehind = false
    /// How many more requests may be gathered before that is looked up again.
    var capacity = 0
    var health = NodeGroupHealth()
    var connecting = ConnectionGate()
    /// When to read the nodes' clocks next while a lease is held.
    private(set) var readsClocksAt = Instant.distantPast
    var warned: Set<String> = []
    /// Whether it compares the settings of other clients with its own. One lane does it for all.
    var comparesClients: Bool
    /// What operators were told. Nil in all lanes but one, which logs for all.
    var watch: HealthReporter?

    /// - Parameter isFirst: whether the lane looks after the servers for all lanes of its client.
    init(_ coordinator: QuorumCoordinator, isFirst: Bool) {
        (nodes, configuration, logger) = (coordinator.nodes, coordinator.configuration, coordinator.logger)
        self.coordinator = coordinator
        comparesClients = isFirst
        watch = isFirst ? HealthReporter() : nil
        let settings = configuration.settings
        batch = CommandBatch(allocator: ByteBufferAllocator(), holder: settings.holderName?.text, usesScripts: settings.usesScripts)
        handovers = HandoverSubscription(id: coordinator.id)
    }

    /// The client shuts down, so nobody waits for connections or warnings any more.
    mutating func end() {
        connecting.end()
        watch = nil
        health.isPublished = false
    }

    func close() {
        for node in nodes { node.close() }
        handovers.close()
    }

    var up: NodeSet { connecting.up }

    /// The nodes' clock minus ours; nil if no node has told it. It orders those who wait, so all clients must agree about it as well as the
    /// nodes do.
    var clockOffset: Nanoseconds? {
        let clocks = nodes.compactMap(\.clockOffset).sorted()
        return clocks.isEmpty ? nil : clocks[clocks.count / 2]
    }

    // MARK: Writing

    /// Writes the collected requests, once to each node.
    mutating func write() {
        guard !batch.isEmpty else { return }
        batch.end()
        for node in nodes { node.write(batch) }
        batch.clear()
    }

    // MARK: Who can be asked

    /// Looks which nodes can take more requests, and how many, after the number from the last time is used up. Before that, it writes the
    /// requests that there are, because they count too.
    mutating func update(at now: Instant) {
        guard capacity == 0 else { return }
        write()
        (availability, capacity) = (.nobody, 256)
        availability.subscribed = handovers.subscribed
        reviewHealth(at: now)
        availability.outageSince = health.outageSince
        let skipped = skippedNodes(at: now)
        var (up, prompt) = (0, 0)
        for node in nodes {
            let givesVotes = node.givesVotes && !skipped.contains(node.id) && !health.silent.contains(node.id)
            if givesVotes { up += 1 }
            guard node.acceptsLeaseRequests else { continue }
            // A holder's extensions go to every node, because one that lags may still be needed to keep the lock.
            availability.reachable.insert(node.id)
            if skipped.contains(node.id) { continue }
            if node.quarantineEnd(at: now) == nil {
                availability.voters.insert(node.id)
                if node.allowsEnqueue(at: now) { availability.canEnqueue.insert(node.id) }
            }
            let limit = node.capacity
            guard limit > 0 else { continue }
            availability.canAttempt.insert(node.id)
            // A new attempt should be answered within half of its time.
            let allowance = node.promptCapacity(within: configuration.attemptTimeout / 2)
            if allowance > 0, givesVotes { prompt += 1 }
            capacity = min(capacity, allowance > 0 ? min(limit, allowance) : limit)
        }
        isBehind = up >= configuration.quorum.needed && prompt < configuration.quorum.needed
    }

    /// Whether new attempts may begin. They wait while the client connects, and while the nodes are behind.
    ///
    /// Nodes that answer nothing for the time of an attempt count as an outage. The attempts then begin, and report it.
    mutating func takesAttempts(at now: Instant) -> Bool {
        guard connecting.isOver else { return false }
        update(at: now)
        return !isBehind
    }

    /// A dead connection must be replaced before the shortest current lease ends. Forgotten after some seconds, because most requests may be for
    /// longer ones.
    func shortenReplacementTimeout(to patience: Nanoseconds) {
        guard let node = nodes.first, patience < node.replacementTimeout else { return }
        for node in nodes { node.replacementTimeout = max(patience, .milliseconds(20)) }
    }

    mutating func readClocks(at now: Instant) {
        readsClocksAt = now + .seconds(1)
        for node in nodes { node.readClock(at: now) }
    }

    // MARK: Timers

    /// When a check of the connections or of the nodes' health is due, if no answer comes before.
    var checkAt: Instant {
        var next = min(handovers.checkAt, silenceDueAt, health.nextQuarantineEnd, watch?.checkAt ?? .distantFuture)
        if !connecting.isOver, let deadline = connecting.deadline { next = min(next, deadline) }
        for node in nodes { next = min(next, node.checkAt ?? .distantFuture) }
        return next
    }

    /// Checks connections that leave requests unanswered.
    func check(at now: Instant, somebodyWaits: Bool) {
        for node in nodes { node.check(at: now) }
        handovers.check(at: now, isNeeded: somebodyWaits)
    }
}
