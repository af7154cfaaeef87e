import CommandOutput
import RedisServers
import RedlockHistory
import RedlockSimulation

/// One kind of fault: how to cause it in a running arena, and how to undo it. The seed decides what it affects.
///
/// Undoing it must work in a cancelled task, and after any other fault was undone. Add a new one to `FaultKind.all`, and test in `FaultKindTests`
/// or `FaultProxyTests` that it does what it says.
struct FaultKind: Sendable {
    /// What the servers need for a fault.
    enum Need: Sendable { case clocks, replicas, durability, unencryptedLinks }

    let name: String
    let summary: String
    /// The assumption that it breaks; nil if Redlock must survive it.
    let breaks: Assumption?
    let needs: Set<Need>
    /// How long it lasts, in percent of the ttl.
    let span: ClosedRange<Int64>
    /// Whether so many nodes lose their memory that no lock can be granted until they vote again. The next fault of this kind waits
    /// for that.
    let emptiesMajority: Bool
    /// Whether it watches a lock of its own. No other fault may disturb that, and it lasts as long as it takes.
    let isWatched: Bool
    /// Begins it. Throws only if the harness could not do it.
    let inject: @Sendable (ChaosCluster, inout PRNG) async throws -> Injection

    init(
        _ name: String, _ summary: String, breaks: Assumption? = nil, needs: Set<Need> = [], span: ClosedRange<Int64> = 50...200,
        emptiesMajority: Bool = false, isWatched: Bool = false,
        inject: @escaping @Sendable (ChaosCluster, inout PRNG) async throws -> Injection
    ) {
        (self.name, self.summary, self.breaks, self.needs, self.span) = (name, summary, breaks, needs, span)
        (self.emptiesMajority, self.isWatched, self.inject) = (emptiesMajority, isWatched, inject)
    }

    /// What this machine lacks for it; nil if nothing.
    var missing: String? { needs.contains(.clocks) ? NodeClocks.missing : nil }

    /// Those that come in any order, and meet.
    static let all: [FaultKind] = [
        .kill, .killDurable, .pause, .pauseLong, .slow, .slice, .reset, .forget, .oneWay, .partition, .majority, .rolling, .skew, .fast,
        .clientPause, .clientKill, .waiterKill, .heirKill, .deaf, .lostMessage, .flood, .scriptFlush, .kick, .step, .evict, .flushall,
        .promote,
    ]

    /// Those that come one after the other.
    static let watched: [FaultKind] = [.restartEach, .restartUnseen, .freezeEach, .keyDeleted, .clockJump, .clockBoot, .replicaMoment]

    static var withinThePromise: [FaultKind] { all.filter { $0.breaks == nil } }
    static var outsideThePromise: [FaultKind] { all.filter { $0.breaks != nil } }

    private static let groups = [
        "all": all, "within": withinThePromise, "outside": outsideThePromise, "watched": watched, "none": [],
    ]

    /// `all`, `within`, `outside`, `watched`, `none`, or names separated by commas.
    static func named(_ text: String) throws(ToolFailure) -> [FaultKind] {
        let singles = all + watched
        var chosen: [FaultKind] = []
        for word in text.split(separator: ",").map(String.init) {
            guard let group = groups[word] ?? singles.first(where: { $0.name == word }).map({ [$0] }) else {
                let names = groups.keys.sorted() + singles.map(\.name)
                throw ToolFailure("there is no fault \"\(word)\"; write one of \(names.joined(separator: ", "))")
            }
            chosen += group.filter { one in !chosen.contains { $0.name == one.name } }
        }
        return chosen
    }
}

struct Injection: Sendable {
    let what: String
    let nodes, clients: [Int]
    /// Takes it away. Always runs to its end, also in a cancelled task.
    let undo: @Sendable () async throws -> Void

    init(_ what: String, nodes: [Int] = [], clients: [Int] = [], undo: @escaping @Sendable () async throws -> Void = {}) {
        (self.what, self.nodes, self.clients, self.undo) = (what, nodes, clients, undo)
    }

    /// Does something again and again until it is undone.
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
