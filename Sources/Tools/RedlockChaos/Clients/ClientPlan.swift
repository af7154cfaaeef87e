import RedlockCore
import RedlockSimulation

/// What a client process must do, as JSON on its command line.
struct ClientPlan: Codable, Sendable {
    /// The client's number in the history, from 1 on. The successor of a killed process has the same number.
    var process: Int
    /// The number of the client's first lease, chosen so that the numbers are unique in a run.
    var firstLease: Int
    var seed: UInt64
    var nodes: [String]
    /// The protected resource.
    var vault: String
    var resources: Int
    var ttl: Duration
    var maxTTL: Duration
    /// Off only to see the harness notice.
    var quarantine: Bool
    var settings: ClientSettings
    /// The file to which it appends what happens.
    var history: String
    var keyPrefix = ClientPlan.keyPrefix
    var runsJobs = false

    /// The clients' settings of these names, which are the library's defaults.
    static let attemptTimeout = Duration.milliseconds(500)
    static let waiting = Duration.seconds(10)

    /// How long before the end of validity a holder is told to stop: a tenth of the ttl by default.
    static func safetyMargin(_ ttl: Duration) -> Nanoseconds { Nanoseconds(ttl) / 10 }

    /// The key of a lock on the nodes is this followed by the resource.
    static let keyPrefix = "chaos:"

    /// The `clientName` of a client process, by which the harness recognizes its connections.
    static func connectionName(ofProcess process: Int) -> String { "chaos-\(process)" }

    static func key(_ index: Int) -> LockKey { LockKey(keyPrefix + Client.resource(index)) }

    /// The client's number and, if names are long, padding up to the limit. Nodes store it with each lock and each
    /// entry of a wait queue.
    var holderName: String {
        let name = "\(process) "
        return settings.hasLongNames ? name + String(repeating: "é", count: (LockValue.nameLimit - name.utf8.count) / 2) : name + "client"
    }

    /// The client with this holder's name, counted from 0.
    static func client(_ holderName: String) -> Int? { holderName.split(separator: " ").first.flatMap { Int($0) }.map { $0 - 1 } }
}

/// Settings that all clients of a run share. The seed draws them, so that many runs try many combinations.
struct ClientSettings: Codable, Sendable, CustomStringConvertible {
    /// Without fencing tokens nothing protects the storage, so the clients leave it alone.
    var fencing: Bool
    var lanes: Int
    /// With little room at the nodes, clients must wait for it.
    let inFlightLimit: Int
    let hasLongNames: Bool
    /// Whether the clients use every kind of lock, and not only plain ones.
    var usesFamily: Bool
    /// Whether connections are encrypted, where the faults allow it.
    var usesTLS: Bool

    init(seed: UInt64) {
        var random = PRNG(seed: ~seed)
        fencing = !random.chance(1, in: 4)
        lanes = random.pick([1, 1, 2, 4])
        inFlightLimit = random.pick([4096, 4096, 32, 8])
        hasLongNames = random.chance(1, in: 3)
        usesFamily = random.chance(1, in: 2)
        usesTLS = random.chance(1, in: 4)
    }

    var description: String {
        "\(fencing ? "" : "no ")fencing, \(lanes == 1 ? "1 lane" : "\(lanes) lanes"), room for \(inFlightLimit) requests"
            + (hasLongNames ? ", long names" : "") + (usesFamily ? ", all kinds of locks" : "") + (usesTLS ? ", TLS" : "")
    }
}

/// What the harness tells its clients, as lines on their standard input.
enum ClientPhase: String, Sendable {
    /// Lock, work, unlock, in all the ways there are.
    case work
    /// The same, with as many short attempts beside it as fit.
    case flood
    /// Hold one lock again and again, each time to the last moment.
    case cling
    /// Try to take that lock all the time without waiting, and release it at once.
    case pounce
    /// All clients want the same lock, and none waits. Most attempts fail, and must leave nothing behind.
    case burst
    /// Take a new lock several times a second, and hold each for the longest time, so that any failover loses some.
    case hoard
    /// Try a free lock all the time, which measures pauses, and the hoarded locks, which finds a second holder.
    case probe
    /// Take every lock once. All faults are over, so each must be granted.
    case settle
    /// Do nothing and say so.
    case rest
    case finish
}
