import CommandOutput
import RedlockCore

/// The number and the names of the clients that wait for a lock, or share it. Pure.
struct ClientTally: Sendable, Hashable {
    let count: Int
    /// The names, in the order of the clients. Clients without a name are left out.
    let names: [String]

    /// How many names fit into a line of a terminal.
    static let usualLimit = 8

    /// - Parameter clients: the name of each client, or nil if it has none.
    init(_ clients: [String?]) {
        count = clients.count
        names = clients.compactMap(\.self)
    }

    /// The count and the names for JSON, which leaves out keys without a value.
    var countIfAny: Int? { count == 0 ? nil : count }
    var namesIfAny: [String]? { names.isEmpty ? nil : names }

    /// A list such as `billing ×2, web, …`, in which the ellipsis stands for further clients and for those without a name.
    func list(atMost limit: Int = usualLimit) -> String {
        var groups: [(name: String, count: Int)] = []
        for name in names {
            if name.hasSameBytes(as: groups.last?.name) { groups[groups.count - 1].count += 1 } else { groups.append((name, 1)) }
        }
        var shown = groups.prefix(limit).map { Escaping.name($0.name) + ($0.count > 1 ? " ×\($0.count)" : "") }
        if groups.count > limit || names.count < count { shown.append("…") }
        return shown.joined(separator: ", ")
    }

    /// A summary such as `waiting: 3 (billing ×2, …)`, or nil if there are no clients.
    func sentence(_ verb: String, atMost limit: Int = usualLimit) -> String? {
        count == 0 ? nil : "\(verb): \(count) (\(list(atMost: limit)))"
    }
}
