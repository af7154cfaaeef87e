import Logging
import RedlockCore
import RedlockNode

/// Follows a leader election without taking part, by polling the key of its lock on the nodes.
struct LeaderWatch {
    /// The shortest time between two polls, which would otherwise spin while no node can be asked.
    private static let shortestPollInterval = Nanoseconds.milliseconds(1)
    /// The longest time after a poll without an answer, as the first one is on a client that is still connecting.
    private static let longestRetryInterval = Duration.milliseconds(250)
    /// A watch has no end of its own, so with `waitsThroughShutdown` it would keep its service from ending.
    private static let shutdownPolicy = ShutdownPolicy.givesUp

    let runtime: ClientRuntime

    /// The current leader, and then each change of leader, as `Redlock.leader(of:every:)` describes.
    func leaders(of resource: String, every interval: Duration) -> AsyncStream<Leader?> {
        AsyncStream<Leader?> { continuation in
            let key: LockKey
            do throws(RedlockError) {
                key = try runtime.configuration.key(resource)
            } catch {
                runtime.logWarning("nobody can lead under this name: \(error.message)", about: resource)
                continuation.finish()
                return
            }
            let poll = NodePoll(on: runtime.coordinator(of: key), timeout: max(runtime.configuration.attemptTimeout, .seconds(1)))
            let pollingTask = Task(executorPreference: runtime.taskExecutor) {
                await pollLeader(of: resource, key: key, using: poll, every: interval) { continuation.yield($0) }
                continuation.finish()
            }
            continuation.onTermination = { _ in pollingTask.cancel() }
        }
    }

    /// Polls the nodes until the task, its service or the client ends, and reports the first leader and every change.
    private func pollLeader(
        of resource: String, key: LockKey, using poll: NodePoll, every interval: Duration, onChange: (Leader?) -> Void
    ) async {
        var lastReported = LeaderStatus.unknown
        var outageWarning = OutageWarning()
        while !Task.isCancelled && !runtime.isClosed && !Self.shutdownPolicy.endsWait {
            let status = await readLeader(of: key, using: poll)
            if case .known(let leader) = status {
                if status != lastReported { onChange(leader) }
                lastReported = status
                outageWarning.recordQuorum()
            } else if outageWarning.recordFailure(at: runtime.now) {
                runtime.logWarning("too few servers respond to determine the leader", about: resource)
            }
            let delay = status == .unknown ? min(interval, Self.longestRetryInterval) : interval
            await runtime.sleep(until: runtime.now + max(Nanoseconds(delay), Self.shortestPollInterval), atShutdown: Self.shutdownPolicy)
        }
    }

    /// Reads the lock's key and fencing counter from the nodes, and returns the holder on which a quorum agrees.
    private func readLeader(of key: LockKey, using poll: NodePoll) async -> LeaderStatus {
        let quorum = runtime.configuration.quorum
        let commands = [key.name, key.fenceName].map { [Array("GET".utf8), Array($0.utf8)] }
        let readings = await poll.ask(commands, parse: LeaderReading.init) { readings in
            readings.haveIdenticalQuorum(quorum) || readings.holder(in: quorum) == .absent
        }
        let verdict = readings.holder(in: quorum)
        guard case .agreed(let holder) = verdict else { return verdict == .absent ? .known(nil) : .unknown }
        let agreeing = readings.filter { $0.holder == holder }
        // The term's token is the largest counter that a quorum has reached. Nodes that granted late may have a larger
        // one.
        let fencingToken = agreeing.map(\.fence).sorted(by: >)[quorum.needed - 1]
        return .known(Leader(name: LockValue(holder).name, fencingToken: fencingToken))
    }
}

/// What one poll of the nodes says about who leads an election.
private enum LeaderStatus: Equatable {
    /// The nodes' answers prove who the leader is. The value is nil if they prove that there is no leader.
    case known(Leader?)
    /// Too few nodes answered to tell who leads.
    case unknown
}

/// What one node has stored for a leadership lock.
private struct LeaderReading: Equatable {
    /// The value of the lock's key; nil if the node does not have the key, or the lock is in its cooldown.
    var holder: [UInt8]?
    /// The node's fencing counter for the lock; 0 if it has no holder or no counter.
    var fence: UInt64 = 0

    /// Parses the replies to `GET` for the key and for its fencing counter. Fails if the first reply is an error.
    init?(_ replies: [RESPValue]) {
        guard replies.count == 2 else { return nil }
        if case .error = replies[0] { return nil }
        guard case .bulk(let value) = replies[0], Cooldown(value: value) == nil else { return }
        holder = value
        fence = replies[1].text.flatMap { UInt64($0) } ?? 0
    }
}

extension [LeaderReading] {
    fileprivate func holder(in quorum: Quorum) -> QuorumValue { QuorumValue(map(\.holder), in: quorum) }

    /// Whether a quorum of the nodes reports the same holder and the same fencing counter.
    fileprivate func haveIdenticalQuorum(_ quorum: Quorum) -> Bool {
        contains { reading in count { $0 == reading } >= quorum.needed }
    }
}
