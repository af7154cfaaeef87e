import CommandOutput
import RedisServers
import RedlockCore
import RedlockHistory
import RedlockSimulation

/// One kind of fault: how to inject it into a running cluster, and how to undo it. The seed decides what it affects.
///
/// The undo must work in a cancelled task, and after any other fault was undone. Add a new kind to `FaultKind.all`, and
/// test its effect in `FaultKindTests` or `FaultProxyTests`.
struct FaultKind: Sendable {
    /// A feature that the cluster must be started with before a fault can be injected.
    enum Need: Sendable { case clocks, replicas, durability, unencryptedLinks, caches }

    let name: String
    let summary: String
    /// The assumption that this fault violates, or nil if Redlock must survive the fault.
    let breaks: Assumption?
    let needs: Set<Need>
    /// The range from which the fault's duration is drawn, in percent of the TTL.
    let span: ClosedRange<Int64>
    /// Whether the fault can quarantine so many nodes that no lock is granted. The schedule lets the quarantine end
    /// before it repeats such a fault.
    let emptiesMajority: Bool
    /// Whether the fault holds a lock of its own and checks what happens to it. Such a fault overlaps with no other,
    /// and lasts until its check is done.
    let isWatched: Bool
    /// Injects the fault, and returns how to undo it. Throws only if the harness failed.
    let inject: @Sendable (ChaosCluster, inout PRNG) async throws -> Injection

    init(
        _ name: String, _ summary: String, breaks: Assumption? = nil, needs: Set<Need> = [], span: ClosedRange<Int64> = 50...200,
        emptiesMajority: Bool = false, isWatched: Bool = false,
        inject: @escaping @Sendable (ChaosCluster, inout PRNG) async throws -> Injection
    ) {
        self.name = name
        self.summary = summary
        self.breaks = breaks
        self.needs = needs
        self.span = span
        self.emptiesMajority = emptiesMajority
        self.isWatched = isWatched
        self.inject = inject
    }

    /// What this machine lacks to inject the fault, or nil if the fault can run here.
    var missing: String? { needs.contains(.clocks) ? NodeClocks.missing : nil }

    /// The faults that a schedule may combine in any order, and overlap.
    static let all: [FaultKind] = [
        .kill, .killDurable, .pause, .pauseLong, .slow, .slice, .reset, .forget, .oneWay, .partition, .majority, .rolling, .skew, .fast,
        .clientPause, .clientKill, .waiterKill, .handoverKill, .deaf, .lostMessage, .flood, .scriptFlush, .kick, .step, .evict, .flushall,
        .promote,
    ]

    /// The faults that check a lock of their own, and therefore run one at a time.
    static let watched: [FaultKind] = [.restartEach, .restartUnseen, .freezeEach, .keyDeleted, .clockJump, .clockBoot, .replicaMoment]

    static var withinThePromise: [FaultKind] { all.filter { $0.breaks == nil } }
    static var outsideThePromise: [FaultKind] { all.filter { $0.breaks != nil } }

    private static let groups = [
        "all": all, "within": withinThePromise, "outside": outsideThePromise, "watched": watched, "refusals": refusals, "none": [],
    ]

    /// Parses the value of `--nemesis`: comma-separated names of faults, or `all`, `within`, `outside`, `watched`,
    /// `refusals` or `none`.
    static func named(_ text: String) throws(ToolFailure) -> [FaultKind] {
        let singles = all + watched + refusals
        var chosen: [FaultKind] = []
        for word in text.split(separator: ",").map(String.init) {
            guard let group = groups[word] ?? singles.first(where: { $0.name == word }).map({ [$0] }) else {
                let names = groups.keys.sorted() + singles.map(\.name)
                throw ToolFailure("there is no fault \(Quoting.inMessage(word)); write one of \(names.joined(separator: ", "))")
            }
            chosen += group.filter { one in !chosen.contains { $0.name == one.name } }
        }
        return chosen
    }
}

/// An active fault: its description, the nodes and clients that it affects, and how to undo it.
struct Injection: Sendable {
    let what: String
    let nodes, clients: [Int]
    /// Removes the fault. Always runs to completion, even in a cancelled task.
    let undo: @Sendable () async throws -> Void
    /// Waits until the fault has had its effect. Its duration counts from then.
    var effect: @Sendable () async -> Void = {}
    private(set) var isMiss = false

    init(_ what: String, nodes: [Int] = [], clients: [Int] = [], undo: @escaping @Sendable () async throws -> Void = {}) {
        self.what = what
        self.nodes = nodes
        self.clients = clients
        self.undo = undo
    }

    /// A *miss* is a fault that found nothing to act on. Reports do not count it as made.
    static func miss(_ reason: String) -> Injection {
        var injection = Injection(reason)
        injection.isMiss = true
        return injection
    }

    /// Returns an injection that repeats `action` until it is undone.
    static func repeating(
        _ what: String, every milliseconds: Int64, nodes: [Int], clients: [Int] = [], _ action: @escaping @Sendable () async -> Void
    ) -> Injection {
        let task = Task {
            while !Task.isCancelled {
                await action()
                try? await Task.sleep(for: .milliseconds(milliseconds))
            }
        }
        return Injection("\(what) every \(milliseconds) ms", nodes: nodes, clients: clients) {
            task.cancel()
            await task.value
        }
    }
}
