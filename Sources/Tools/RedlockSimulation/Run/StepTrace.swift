import Redlock
import RedlockCore
import RedlockNodeModel

/// What happens at nodes and clients, one JSON object a line. `Fixtures/proof/check.py` checks that each is a step of the proof.
///
/// All times are true time in nanoseconds, and so are fencing tokens.
struct StepTrace {
    private(set) var lines: [String] = []
    private let floor: LockKey
    /// The locks that were used so far. `held` has those that each process believes it holds.
    private var keys: [LockKey] = []
    private var held: [Int: [LockToken: HeldLock]] = [:]
    /// The tokens whose requests have reached a node.
    private var asked: Set<LockToken> = []

    init(_ options: SimulationOptions) {
        floor = .floor(of: options.keyPrefix)
        // S, and what the nodes' clocks differ from true time: at the start, and because they run at different rates.
        let apart = min(1_000_000_000, options.quarantine.count / 4) + options.nodeSpread + options.gainMax * 200_000
        lines.append("{\"nodes\":\(options.nodes),\"Q\":\(options.quarantine.count),\"apart\":\(apart)}")
    }

    /// The keys of a lock at a node, each with the true time of its end, the fencing counter and the floor.
    func state(of key: LockKey, at wall: Instant, on node: SimulatedNode, _ clock: SimulatedClock) -> String {
        func end(_ expiresAt: Int64?) -> Int64 {
            expiresAt.map { clock.time(of: Instant(nanoseconds: ($0 + 1 - node.expiresEarlyBy) * 1_000_000)) } ?? .max
        }
        let entry = node.entry(.lock(key), at: wall)
        let keys =
            switch entry?.value {
            case .token(let token), .cooldown(let token, _): ["\"\(token.low)\":\(end(entry?.expiresAt))"]
            case .shared:
                node.holders(of: key, at: wall).map { token in
                    "\"\(token.low)\":\(end(node.readers(of: key).first { $0.token == token }?.expiresAt))"
                }
            default: [String]()
            }
        let isShared = entry?.value == .shared
        func counter(of key: LockKey) -> Int64 {
            if case .counter(let count)? = node.entry(.fence(key), at: wall)?.value { Self.trueTime(of: count) } else { 0 }
        }
        return
            "\"keys\":{\(keys.joined(separator: ","))},\"shared\":\(isShared),\"counter\":\(counter(of: key)),\"floor\":\(counter(of: floor))"
    }

    private static func trueTime(of fence: UInt64) -> Int64 { fence == 0 ? 0 : Int64(clamping: fence) * 1_000 - Simulator.epoch }

    /// Records a request for a lock when it reaches its first node.
    private mutating func ask(_ token: LockToken, _ key: LockKey, isFenced: Bool, isShared: Bool = false, at now: Int64) {
        guard asked.insert(token).inserted else { return }
        lines.append("{\"at\":\(now),\"lock\":\"\(key.name)\",\"ask\":\(token.low),\"fenced\":\(isFenced),\"shares\":\(isShared)}")
    }

    mutating func execute(_ command: NodeCommand, of key: LockKey, from before: String, to after: String, on node: Int, at now: Int64) {
        var what = ""
        switch command {
        case .setIfAbsent(_, let token, _): ask(token, key, isFenced: false, at: now)
        case .acquire(_, let token, _, _, _, _, _): ask(token, key, isFenced: true, at: now)
        case .acquireShared(_, let token, _): ask(token, key, isFenced: false, isShared: true, at: now)
        case .enqueue(_, let turn, _): ask(turn.token, key, isFenced: turn.hint > 0, isShared: turn.isShared, at: now)
        case .raise(_, let token, let fence, _): what = "\"raise\":\(token.low),\"fence\":\(Self.trueTime(of: fence)),"
        case .extend(_, let token, _, _), .extendShared(_, let token, _), .setIfEqual(_, let token, _?):
            what = "\"extend\":\(token.low),"
        default: break
        }
        guard before != after || !what.isEmpty else { return }
        if !keys.contains(key) { keys.append(key) }
        lines.append("{\"at\":\(now),\"lock\":\"\(key.name)\",\"node\":\(node),\(what)\(after)}")
    }

    /// Records the restart of a node, and the keys that it has kept.
    mutating func restart(_ server: SimulatedServer, at now: Int64) {
        let (node, wall) = (server.number, server.clock.reading(at: now))
        lines.append("{\"at\":\(now),\"node\":\(node),\"restart\":true}")
        for key in keys {
            lines.append(
                "{\"at\":\(now),\"lock\":\"\(key.name)\",\"node\":\(node),\(state(of: key, at: wall, on: server.node, server.clock))}")
        }
    }

    /// Records that an operator has admitted a new node.
    mutating func admit(_ node: Int, at now: Int64) { lines.append("{\"at\":\(now),\"node\":\(node),\"admitted\":true}") }

    /// Records which locks a process has acquired, extended and given up since its previous event.
    mutating func look(at process: SimulatedProcess, now: Int64) {
        let locks = process.isAlive ? process.redlock?.heldLocks ?? [] : []
        let before = held[process.index, default: [:]]
        guard !before.isEmpty || !locks.isEmpty else { return }
        let after = Dictionary(locks.map { ($0.token, $0) }, uniquingKeysWith: { first, _ in first })
        for lock in before.values.sorted(by: { $0.token.low < $1.token.low }) where after[lock.token] == nil {
            lines.append("{\"at\":\(now),\"lock\":\"\(lock.key.name)\",\"over\":\(lock.token.low)}")
        }
        for lock in locks where before[lock.token] != lock {
            lines.append(
                "{\"at\":\(now),\"lock\":\"\(lock.key.name)\",\"held\":\(lock.token.low),\"valid\":\(process.trueTime(of: lock.validUntil)),"
                    + "\"fence\":\(Self.trueTime(of: lock.fence)),\"shares\":\(lock.isShared)}")
        }
        held[process.index] = after
    }
}
