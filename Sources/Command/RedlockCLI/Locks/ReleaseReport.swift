import CommandOutput
import RedlockCore

/// How a forced release fences off the old holder, as far as the nodes know. Pure.
///
/// The keys do not say whether a holder has a fencing token: a counter may be an earlier holder's, and a node that has
/// restarted may have lost the present holder's.
struct ForcedFence {
    /// The value to which the release has raised the fencing counters. Nil if there is no counter.
    let token: UInt64?
    /// What makes the protected storage reject the old holder.
    let advice: String

    /// Lua numbers are doubles, so no counter can be raised beyond 2^53.
    private static let limit: UInt64 = 1 << 53

    /// The value to which a forced release of this lock raises its counters.
    static func token(for lock: LockReading) -> UInt64? { lock.fencingToken.flatMap { lock.hasValue && $0 < limit ? $0 + 1 : nil } }

    /// - Parameter after: the lock after the release. A set that was still waiting in `before` may have got a higher token
    ///   since, under the same value.
    init(before: LockReading, after: LockReading, clockTolerance: Duration, template: CommandTemplate) {
        token = Self.token(for: before)
        let condition = "if the old holder has a fencing token"
        let detour = "\(condition), get a higher one with \(template.tokenCommand(before.resource)), and pass that to your data store"
        guard let token else {
            advice = "no fencing counter was raised; \(detour)"
            return
        }
        let raised = "fencing counters raised to \(token)"
        let isHighest = [before, after].allSatisfy { $0.knowsHighestToken(clockTolerance: clockTolerance) && $0.fencingToken ?? 0 <= token }
        advice =
            isHighest
            ? "\(raised); \(condition), pass \(token) to your data store now, so that it rejects that holder's writes"
            : "\(raised), which may be too low; \(detour)"
    }
}

/// The output of `redlock release`.
struct ReleaseReport: Report {
    let resource, key: String
    private(set) var verdict: RemovalVerdict.Name
    private(set) var detail: String
    let fencingToken: UInt64?
    let fencingDetail: String?
    /// True if the release ended a cooldown, and took the lock from nobody. Otherwise nil.
    let cooldown: Bool?
    let sharingNames: [String]?
    let nodes: [NodeRow]
    /// The sentence that names those who have lost the lock, or the readers that still have it.
    private let clients: String?
    private var showsNodes = true

    enum CodingKeys: CodingKey { case resource, key, verdict, detail, fencingToken, fencingDetail, cooldown, sharingNames, nodes }

    /// - Parameter fence: nil unless the release was forced.
    init(
        _ resource: String, _ key: LockKey, _ names: [String], _ verdict: RemovalVerdict, _ outcomes: [LockRemoval.Outcome],
        fence: ForcedFence? = nil
    ) {
        self.resource = resource
        self.key = key.name
        self.verdict = verdict.name
        detail = verdict.sentence
        cooldown = outcomes.endedCooldown ? true : nil
        nodes = zip(names, outcomes).map { name, outcome in
            var row = NodeRow(name, LockSnapshot(state: outcome.state))
            row.outcome = outcome.isReleased ? .released : row.state
            row.state = nil
            // The ttl of another holder is left to `inspect`, unless the operator saw it and declined to confirm.
            if !outcome.isReleased, verdict != .unconfirmed { row.ttlMs = nil }
            return row
        }
        // A node with another holder does not raise its fencing counter.
        fencingToken = nodes.contains { $0.outcome == .released || $0.outcome == .free } ? fence?.token : nil

        let removed = outcomes.filter { $0.isReleased && $0.state.cooldown == nil }.map(\.snapshot)
        // Readers write nothing that a fence would reject.
        fencingDetail = removed.contains { !$0.isShared } ? fence?.advice : nil
        let isRefused = verdict.name == .notReleased
        // A release by token ends one share, and leaves the others alone.
        let lock = LockReading(key: Array(key.name.utf8), resource: resource, outcomes.map(\.snapshot))
        let readers = ClientTally(isRefused || fence != nil && verdict.name == .released ? lock.readers.map(\.name) : [])
        sharingNames = readers.namesIfAny
        if readers.count > 0 {
            clients = readers.sentence(isRefused ? "shared by" : "taken from the readers", atMost: .max)
        } else {
            let holders = removed.compactMap(\.token).compactMap(LockValue.holderName).map(Escaping.name).distinctNames
            clients = holders.isEmpty || verdict.name != .released ? nil : "taken from \(holders.joined(separator: ", "))"
        }
    }

    mutating func noteReopenedJob() { detail += "; `redlock run --once-per` can run the job again in this period" }

    /// Replaces "free already" for a name that stands for other locks.
    mutating func refuse(because reason: String) {
        verdict = .notReleased
        detail = "not released: \(reason)"
        showsNodes = false
    }

    func lines(width: Int) -> [String] {
        let table = Table("NODE", "RESULT", "HOLDER", "TTL", nodes: nodes) { node in
            let result =
                switch node.outcome {
                case .held: "not changed"
                case .free: "was free"
                default: "released"
                }
            return [result, node.holder ?? "-", node.ttlMs.map { Duration.milliseconds($0).text } ?? "-"]
        }
        return section(resource, [detail, clients, fencingDetail].compactMap(\.self), showsNodes ? table : nil, width: width)
    }
}
