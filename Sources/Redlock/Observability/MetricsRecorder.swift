#if Services || Metrics
import CoreMetrics
import RedlockCore
import RedlockNode

/// Passes what lanes report on to the metrics backend. Runbook.md says what each metric means. Names of locks are never part of one.
///
/// All metrics are made at once, so that each counter begins with 0. Otherwise, Prometheus would not see the first loss as a change.
struct MetricsRecorder: Sendable {
    private let durations = each([nil, .contended, .unreachable, .expired, .cancelled, .shutDown]) { (failure: RedlockError.Code?) in
        Timer(label: "redlock_acquire_duration_seconds", dimensions: [("outcome", failure?.description ?? "granted")])
    }
    private let attempts = Counter(label: "redlock_acquire_attempts_total")
    private let taken = Counter(label: "redlock_acquire_taken_total")
    private let waiting = Meter(label: "redlock_waiting")
    private let lineLength = Recorder(label: "redlock_line_length")
    private let lineGrants = Counter(label: "redlock_line_grants_total")
    private let held = Meter(label: "redlock_held")
    private let holdDuration = Timer(label: "redlock_hold_duration_seconds")
    private let losses = each(LeaseLoss.all) { Counter(label: "redlock_losses_total", dimensions: [("reason", $0.name)]) }
    private let extensions = each([nil, .refused, .contended, .unreachable]) { (failure: ExtensionFailure?) in
        Counter(label: "redlock_extensions_total", dimensions: [("outcome", failure.map { "\($0)" } ?? "extended")])
    }
    private let validityLeft = Timer(label: "redlock_extension_validity_left_seconds")
    private let raises = Counter(label: "redlock_fencing_raises_total")
    private let nodes: [Node]

    private struct Node {
        let connections, requests, quarantine: Meter
        let roundTrip: Timer

        init(_ endpoint: NodeEndpoint) {
            let node = [("node", endpoint.description)]
            connections = Meter(label: "redlock_node_connections", dimensions: node)
            requests = Meter(label: "redlock_node_requests", dimensions: node)
            quarantine = Meter(label: "redlock_node_quarantine_seconds", dimensions: node)
            roundTrip = Timer(label: "redlock_node_round_trip_seconds", dimensions: node)
        }
    }

    init?(nodes endpoints: [NodeEndpoint]) {
        guard !(MetricsSystem.factory is NOOPMetricsHandler) else { return nil }
        nodes = endpoints.map(Node.init)
    }

    /// Runs code of the user, which may block.
    func record(_ report: MetricsReport) {
        for event in report.events { record(event) }
        let (before, now) = (report.before, report.levels)
        waiting.add(now.waiting - before.waiting)
        held.add(now.held - before.held)
        for (node, (before, now)) in zip(nodes, zip(before.nodes, now.nodes)) {
            node.connections.add(now.connections - before.connections)
            node.requests.add(now.requests - before.requests)
            node.quarantine.set(Double(now.quarantine.count) / 1e9)
        }
    }

    private func record(_ event: MetricsReport.Event) {
        switch event {
        case .acquired(let failure, let time, let attempts, let wasTaken):
            durations[failure]?.recordNanoseconds(time.count)
            self.attempts.increment(by: attempts)
            if wasTaken { taken.increment() }
            if wasTaken, failure == nil { lineGrants.increment() }
        case .joinedWaitQueue(let length): lineLength.record(length)
        case .ended(let time): holdDuration.recordNanoseconds(time.count)
        case .lost(let loss): losses[loss]?.increment()
        case .extended(let left):
            extensions[nil]?.increment()
            validityLeft.recordNanoseconds(left.count)
        case .extensionFailed(let failure): extensions[failure]?.increment()
        case .raised: raises.increment()
        case .answered(let node, let time): nodes[node.index].roundTrip.recordNanoseconds(time.count)
        }
    }
}

private func each<Key: Hashable, Metric>(_ keys: [Key], _ make: (Key) -> Metric) -> [Key: Metric] {
    Dictionary(uniqueKeysWithValues: keys.map { ($0, make($0)) })
}

extension Meter {
    /// Adds a change to what other lanes and clients have added.
    fileprivate func add(_ change: Int) {
        if change > 0 { increment(by: Double(change)) }
        if change < 0 { decrement(by: Double(-change)) }
    }
}
#endif
