import RedlockCore
import RedlockNode

/// Reads who has locks, with one `GET` for each.
struct StatusReader {
    let runtime: ClientRuntime
    /// The name that errors use.
    let resource: String

    /// Returns the status of each lock, in the order of `keys`.
    ///
    /// A read that proves nothing is repeated for two attempt timeouts, because the client may still be connecting, or a lock
    /// may be changing hands while a node is down.
    func statuses(of keys: [LockKey]) async throws(RedlockError) -> [Redlock.LockStatus] {
        let timeout = runtime.configuration.attemptTimeout
        let poll = NodePoll(on: runtime.coordinators[0], timeout: timeout)
        let startedAt = runtime.now
        var statuses = [Redlock.LockStatus?](repeating: nil, count: keys.count)
        var fault: NodeFault?
        while true {
            if runtime.mayRead, !Task.isCancelled {
                let open = keys.indices.filter { statuses[$0] == nil }
                let reading = await read(open.map { keys[$0] }, using: poll)
                for (index, value) in zip(open, reading.values) { statuses[index] = Redlock.LockStatus(value) }
                if !statuses.contains(nil) { return statuses.compactMap(\.self) }
                fault = reading.fault
            }
            let elapsed = runtime.now - startedAt
            let failure = error(after: elapsed, fault)
            guard failure.code == .unreachable, elapsed < timeout * 2, !runtime.mustStopWaiting else { throw failure }
            await runtime.sleep(until: runtime.now + max(elapsed / 4, .milliseconds(5)))
        }
    }

    private func error(after elapsed: Nanoseconds, _ fault: NodeFault?) -> RedlockError {
        if Task.isCancelled { return RedlockError(.cancelled, about: resource) }
        if let outage = runtime.outage { return outage.naming(resource) }
        let cause = fault?.detail ?? "too few nodes have responded in time; check them with `redlock status`"
        return RedlockError(.unreachable, about: resource, "cannot tell who holds \(.lockName): \(cause)", elapsed: elapsed.duration)
    }

    /// Also returns the last error with which a node has answered.
    private func read(_ keys: [LockKey], using poll: NodePoll) async -> (values: [QuorumValue], fault: NodeFault?) {
        let quorum = runtime.configuration.quorum
        func values(in answers: [[[UInt8]?]]) -> [QuorumValue] {
            keys.indices.map { index in LockTally(answers.map { $0[index] }, in: quorum).outcome }
        }
        var fault: NodeFault?
        let answers: [[[UInt8]?]] = await poll.ask(
            keys.map { [Array("GET".utf8), Array($0.name.utf8)] }, parse: { $0.count == keys.count ? Self.storedValues(in: $0) : nil },
            until: { !values(in: $0).contains(.unknown) }, onErrorReply: { fault = $0 })
        return (values(in: answers), fault)
    }

    /// One node's values. Nil if the node has answered with an error.
    private static func storedValues(in replies: [RESPValue]) -> [[UInt8]?]? {
        var values: [[UInt8]?] = []
        for reply in replies {
            switch reply {
            case .bulk(let value):
                values.append(value)
            case .error(let text):
                // A key of another type refuses clients as a holder without a name does.
                guard text.hasPrefix("WRONGTYPE") else { return nil }
                values.append([])
            default:
                values.append(nil)
            }
        }
        return values
    }
}

extension Redlock.LockStatus {
    fileprivate init?(_ value: QuorumValue) {
        switch value {
        case .unknown: return nil
        case .absent: self = .free
        case .agreed(let value) where value == LockValue.shared: self = .shared
        case .agreed(let value): self = Cooldown(value: value).map { .coolingDown(after: $0.holder) } ?? .held(by: LockValue(value).name)
        }
    }
}
