import Redlock
import RedlockCore
import RedlockNode

/// Reads what the nodes store for a semaphore as a whole.
struct SemaphoreSurvey {
    let connections: NodeConnections

    /// How many permits are taken of a semaphore whose limit is unknown. A node that may not be asked counts none.
    func takenPermits(of name: String) async -> Int {
        let slots = 0..<SemaphoreNames.permitCounts.upperBound
        let keys = slots.map { connections.deployment.key(of: SemaphoreNames.permit($0, of: name)).name }.asBytes
        let responses = await connections.query { node, _ throws(NodeFault) -> [LockSnapshot]? in
            // Most names are no semaphores, which one command shows.
            guard case .integer(1...)? = try await node.replies(to: [["EXISTS"].asBytes + keys]).first else { return nil }
            return try await LockSnapshot.read(keys, .holder, from: node)
        }
        return slots.count { slot in
            LockVerdict(responses.map { $0.snapshot { $0?[slot] ?? LockSnapshot(state: .free) } }).name == .held
        }
    }

    /// The clients that wait for a permit: the holder of the turnstile, and then its queue.
    func waiters(for name: String, permits: Int) async -> WaiterTally {
        let key = connections.deployment.key(of: SemaphoreNames.turnstile(of: name, permits: permits))
        let snapshots = await LockSnapshot.read([key], from: connections)[0]
        let holder: [[UInt8]] = if case .held(let token, _, _) = LockVerdict(snapshots) { [token] } else { [] }
        return WaiterTally(snapshots.map { holder + ($0.waiting ?? []) })
    }
}
