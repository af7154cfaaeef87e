/// A kind of lock and a way in which its holder's time ends, with what the operator's commands must say about them.
///
/// `LockStoryTests` tells each story with samples, and `LockStoryServerTests` with processes on real servers. In each, the client
/// `old` holds the lock, and except in a plain release the client `heir` waits for it.
struct LockStory: CustomStringConvertible, Sendable {
    enum Kind: String, CaseIterable, Sendable {
        case fenced, unfenced, reader, permit, heldSet, waitingSet, leader, cronJob, everyJob, atLeast, readerAtLeast
        /// Another library's key, which has no name, and which nobody extends.
        case foreign
    }

    enum Ending: CaseIterable, Sendable {
        case released, handedOver, killed, frozen, forced
        /// The holder goes on, and the client that waits is killed.
        case waiterKilled
    }

    let kind: Kind
    let ending: Ending

    static func all(_ ending: Ending) -> [LockStory] { Kind.allCases.map { LockStory(kind: $0, ending: ending) } }

    var description: String { "\(kind), \(ending)" }

    /// The name that the clients use.
    var resource: String { kind.rawValue }
    /// The name of the lock that the holder has.
    var lock: String { kind == .permit ? "\(resource)#0" : resource }
    var hasHeir: Bool { ending != .released }
    var isReader: Bool { kind == .reader || kind == .readerAtLeast }
    var leavesCooldown: Bool { kind == .cronJob || kind == .atLeast }
    var isJob: Bool { kind == .cronJob || kind == .everyJob }

    // MARK: The truth

    /// The `kind` in the JSON of `redlock inspect`.
    var shownKind: String {
        switch kind {
        case .reader, .readerAtLeast: "shared"
        case .permit: "semaphore"
        case .foreign: "foreign"
        case .fenced, .unfenced, .heldSet, .waitingSet, .leader, .cronJob, .everyJob, .atLeast: "exclusive"
        }
    }

    /// The names of those who hold the lock, and of those who wait, before the ending.
    var holders: [String] { kind == .foreign ? [] : ["old"] }
    var waiters: [String] { hasHeir ? ["heir"] : [] }

    /// The events of `redlock watch` from the ending on, each with the client that it names.
    var events: [String] {
        let takeover = hasHeir ? ["granted heir"] : []
        func naming(_ event: String) -> [String] { [([event] + holders).joined(separator: " ")] }
        switch ending {
        case .waiterKilled: return []
        case .killed, .frozen: return naming("expired") + takeover
        case .forced: return naming("lost") + takeover
        case .released, .handedOver:
            if leavesCooldown { return naming("cooldown") }
            // The share stays until it expires, as that of a dead reader would.
            return naming(kind == .readerAtLeast ? "ended" : "released") + takeover
        }
    }

    /// Whether these are the story's `events`. The release of a reader with `atLeast` may also show as what it is: if that time is
    /// over, or the share ends before the next look.
    func isTold(by found: [String]) -> Bool {
        found == events || events.first == "ended old" && found == ["released old"] + events.dropFirst()
    }

    /// The outcomes that `redlock jobs` may show afterwards. A run that is forced out stores its failure once it has noticed.
    var outcomes: [String] {
        switch ending {
        case .waiterKilled: ["running"]
        case .released, .handedOver: ["completed"]
        case .killed, .frozen: ["abandoned"]
        case .forced: ["abandoned", "failed"]
        }
    }
}
