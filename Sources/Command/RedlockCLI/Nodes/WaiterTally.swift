import CommandOutput
import RedlockCore

/// The number and names of the clients that wait for a lock or share it, merged over all nodes. Pure.
struct WaiterTally: Sendable, Hashable {
    let count: Int
    /// The names of the clients that wait for the lock or share it, in queue order. Clients without a name are left
    /// out.
    let names: [String]

    private static let mostShown = 8

    /// A summary such as `waiting: 3 (billing ×2, …)`, or nil if there are no clients.
    func sentence(_ verb: String) -> String? {
        guard count > 0 else { return nil }
        var groups: [(name: String, count: Int)] = []
        for name in names {
            if groups.last?.name == name { groups[groups.count - 1].count += 1 } else { groups.append((name, 1)) }
        }
        var shown = groups.prefix(Self.mostShown).map { Escaping.name($0.name) + ($0.count > 1 ? " ×\($0.count)" : "") }
        if groups.count > Self.mostShown || names.count < count { shown.append("…") }
        return "\(verb): \(count) (\(shown.joined(separator: ", ")))"
    }
}

extension WaiterTally {
    /// Merges the nodes' queues. A client that is queued on several nodes counts once, and the longest queue sets the
    /// order.
    init(_ queues: [[[UInt8]]]) {
        var seen: Set<[UInt8]> = []
        let all = queues.sorted { $0.count > $1.count }.joined().filter { seen.insert($0).inserted }
        count = all.count
        names = all.compactMap { LockValue($0).name }
    }
}
