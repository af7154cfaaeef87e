import CommandOutput
import RedisServers
import RedlockCore

/// The part of a `RunPlan` that describes a run of `redlock-chaos test`, whose clients are *copies* of a user's command.
struct ServicePlan: Sendable {
    static let defaultTimeout = Duration.seconds(30)
    static let defaultDuration = Duration.seconds(45)
    static let defaultMaxTTL = Duration.seconds(2)
    /// How `redlock run` ends if its lock was lost, or not available. The faults cause both on purpose.
    static let statusesWithoutLock: Set<Int32> = [70, 75]

    /// The faults of nodes and links that need nothing of a client.
    static let plainFaults: [FaultKind] = [.kill, .majority, .pause, .pauseLong, .slow, .partition, .oneWay, .reset]
    static let copyFaults: [FaultKind] = [.clientKill, .clientPause]

    let command: [String]
    /// A command line for the shell.
    let check: String
    /// Nil for plain nodes.
    var failover: FailoverPlan?
    /// Nil for the harness's own Redis.
    var storage: StorageURL?
    /// Nil without `--duration`. Late writes then go on until each position has had its turns.
    var givenDuration: Duration?
    var freezesHolders = true
    var makesLateWrites = true
    /// Whether a copy keeps its lock for as long as it runs.
    var hasLeader = false
    var timeout = defaultTimeout
    var server = RedisServer.Options.defaultProgram

    /// The exit statuses after which a copy is started again. Any other is a crash.
    var normalStatuses: Set<Int32> {
        let isRedlockRun = zip(command, command.dropFirst()).contains { $0.split(separator: "/").last == "redlock" && $1 == "run" }
        return isRedlockRun ? Self.statusesWithoutLock.union([0]) : [0]
    }

    static func faultNames(for kind: FailoverPlan.Kind?) -> [String] {
        // A flush checks a holder in the harness's own process, and not the service.
        let failovers = kind.map { FailoverFault.defaults(for: $0).filter { $0 != .flush && $0.missing == nil }.map(\.rawValue) }
        return (failovers ?? plainFaults.map(\.name)) + copyFaults.map(\.name) + [FaultKind.holderPauseName, LateWrites.name]
    }

    /// The options for a longer ttl, with time for as many faults as a default run has.
    static func options(forMaxTTL maxTTL: Duration) -> String {
        let seconds = (defaultDuration / .seconds(1) * (maxTTL / defaultMaxTTL)).rounded(.up)
        return "--max-ttl \(maxTTL.argument) --duration \(Int(min(seconds, 86_400)))s"
    }

    func maskingPasswords(in text: String) -> String { storage?.maskingPasswords(in: text) ?? text }

    /// A word of the user's commands without passwords and lock tokens, unless a variable supplies them.
    private func masked(_ word: String) -> String {
        maskingPasswords(in: word).replacing(#/(://[^\s:/@]*:)[^\s$]\S*@/#) { "\($0.1)***@" }
            .replacing(#/([?&](?:sentinel_)?pass(?:word)?=)[^\s$&'"][^\s&'"]*/#) { "\($0.1)***" }
            .replacing(#/((?:--token[=\s]\s*|PASSWORD=)['"]?)[^\s$'"][^\s;'"]*/#) { "\($0.1)***" }
    }

    /// The command line that repeats a run.
    func commandLine(of plan: RunPlan) -> String {
        var words = ["redlock-chaos", "test"]
        words += failover.map { ["--kind", $0.kind.rawValue] } ?? ["--nodes", "\(plan.nodes)"]
        words += ["--processes", "\(plan.clients)", "--max-ttl", plan.maxTTL.argument]
        if let givenDuration { words += ["--duration", givenDuration.argument] }
        if plan.faultText != "all" { words += ["--nemesis", plan.faultText] }
        if hasLeader { words += ["--leader"] }
        if timeout != Self.defaultTimeout { words += ["--timeout", timeout.argument] }
        if server != RedisServer.Options.defaultProgram { words += ["--server", server] }
        if let storage { words += ["--storage", storage.masked] }
        words += ["--seed", "\(plan.seed)", "--check", masked(check), "--"]
        words += zip([""] + command, command).map { $0 == "--token" ? "***" : masked($1) }
        return words.map(Quoting.shellWord).joined(separator: " ")
    }
}

extension RunPlan {
    /// The longest expiry that a service's locks may have. Clients add a margin to their ttl on a node that fails over, and the shortest
    /// freeze of a copy still outlasts this.
    var longestStoredTTL: Duration { maxTTL * 1.1 }
}
