import CommandOutput
import Foundation

/// A change between two samples of `redlock watch`, printed as one line of text or JSON. The property names are JSON
/// keys.
struct WatchEvent: Encodable, Sendable, Hashable {
    enum LockChange: String, Sendable {
        case held, granted, cooldown, released, expired, ended, lost, contended

        var isLoss: Bool { self == .expired || self == .lost }
    }

    /// What has happened to a lock, or the new state of a node. JSON has only its name.
    enum Kind: Encodable, Sendable, Hashable {
        case lock(LockChange)
        case node(NodeRow.State)

        var name: String {
            switch self {
            case .lock(let change): change.rawValue
            case .node(let state): state.rawValue
            }
        }

        func encode(to encoder: any Encoder) throws { try name.encode(to: encoder) }
    }

    let event: Kind
    let at: Date
    var resource: String?
    /// The client that the event is about: for an ending, the one that has held the lock.
    var holder: String?
    var holderName: String?
    var fencingToken: UInt64?
    /// True if the lock is in its cooldown after this event. Otherwise nil.
    var cooldown: Bool?
    var ranAt: Date?
    var node: String?
    /// What happened, in words. In the text output of `redlock watch`, it follows the name of the lock or node.
    let detail: String

    /// The event as a line of text: the time, the lock or node, and the description.
    func line(_ zone: TimeZone = .current) -> String {
        let subject = resource.map(Escaping.name) ?? node ?? ""
        // The detail of a cooldown already names its former holder.
        let who = cooldown == true ? nil : holderName.map(Escaping.name) ?? holder
        return "\(clockTime(at, zone))  \(subject)  \(detail)\(who.map { " (\($0))" } ?? "")"
    }
}

/// The object that ends each sample in the output of `redlock watch --json`.
struct WatchSummary: Encodable {
    let event = "summary"
    let at: Date
    let nodes, voting, quorum: Int
    /// The number of locks by verdict. `contended` counts those whose verdict is split. For an unknown lock, too few
    /// voting nodes answered to decide.
    let held, contended, unknown: Int
    /// The number of clients that wait.
    var waiting = 0
    /// How many of the `held` locks are in their cooldown.
    let cooldowns: Int
    let grantsPerS, lossesPerS: Double
    /// Whether the counts in this summary include every existing lock: enough nodes were searched from end to
    /// end in this interval, and `--limit` has left out no lock.
    let complete: Bool

    var hasQuorum: Bool { voting >= quorum }
}

/// The time of day as `HH:mm:ss`.
func clockTime(_ date: Date, _ zone: TimeZone = .current) -> String {
    date.formatted(Date.ISO8601FormatStyle(timeZone: zone).time(includingFractionalSeconds: false))
}
