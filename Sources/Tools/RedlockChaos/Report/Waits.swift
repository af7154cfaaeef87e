import RedlockCore
import RedlockHistory

/// The latencies of lock acquisitions during or after one kind of fault.
struct Waits: Sendable {
    let when: String
    /// The latencies of the granted locks, in ascending order.
    let times: [Duration]
    /// The number of waits that ended without a grant.
    let inVain: Int

    private init(_ when: String, _ times: [Nanoseconds?]) {
        self.when = when
        self.times = times.compactMap { $0?.duration }.sorted()
        inVain = times.count { $0 == nil }
    }

    func quantile(_ share: Double) -> Duration? { times.isEmpty ? nil : times[min(Int(Double(times.count) * share), times.count - 1)] }

    /// Measures the time from each lock request to its grant, grouped by the faults that were active in between.
    static func forLocks(_ history: History, _ faults: [FaultRecord]) -> [Waits] {
        var asked: [Int: Instant] = [:]
        var all: [String: [Nanoseconds?]] = [:]
        for operation in history.operations {
            if case .acquire = operation.what { asked[operation.lease] = operation.at }
            guard operation.what.isGrant || operation.what.isRefusal, let since = asked.removeValue(forKey: operation.lease) else {
                continue
            }
            let inForce = Set(
                faults.filter { $0.from <= operation.at && since <= $0.until ?? .distantFuture }.map { "under \($0.kind)" })
            for when in inForce.isEmpty ? ["no fault"] : inForce {
                all[when, default: []].append(operation.what.isGrant ? operation.at - since : nil)
            }
        }
        return all.map { Waits($0, $1) }.sorted { $0.when < $1.when }
    }

    /// Measures the recovery time from the end of each fault to the next grant of any lock.
    static func afterFaults(_ history: History, _ faults: [FaultRecord]) -> [Waits] {
        var grants = history.operations.filter(\.what.isGrant).map(\.at)[...]
        var all: [String: [Nanoseconds?]] = [:]
        for (kind, end) in faults.compactMap({ fault in fault.until.map { (fault.kind, $0) } }).sorted(by: { $0.1 < $1.1 }) {
            grants = grants.drop { $0 < end }
            all["after \(kind)", default: []].append(grants.first.map { $0 - end })
        }
        return all.map { Waits($0, $1) }.sorted { $0.when < $1.when }
    }
}

extension Operation.What {
    fileprivate var isGrant: Bool { if case .granted = self { true } else { false } }
    fileprivate var isRefusal: Bool { if case .refused = self { true } else { false } }
}
