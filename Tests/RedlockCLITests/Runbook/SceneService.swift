import Logging
import Redlock

/// The settings that all clients of a ``Scene`` must share.
struct SceneSettings {
    var nodes: [String]
    var prefix = ""
    var maxTTLSeconds = 4

    /// A shell whose `redlock` has these settings.
    var terminal: Program {
        var variables = ["TZ": "UTC", "PATH": Program.searchPath, "REDLOCK_MAX_TTL": "\(maxTTLSeconds)s"]
        if !prefix.isEmpty { variables["REDLOCK_PREFIX"] = prefix }
        return Program(nodes: nodes, variables: variables)
    }

    func client() throws -> Redlock {
        var configuration = RedlockConfiguration(nodes: nodes)
        configuration.keyPrefix = prefix
        configuration.maxTTL = .seconds(maxTTLSeconds)
        return try Redlock(configuration: configuration, logger: Logger(label: "scene") { _ in SwiftLogNoOpLogHandler() })
    }
}

/// One copy of the service in a ``Scene``. It always wants two locks, and takes part in two jobs.
struct SceneService {
    /// The lock that one copy keeps for as long as it can, while the other waits.
    static let keptLock = "kept"
    /// The lock at which the copies take turns, so that every step of a procedure meets new fencing tokens.
    static let busyLock = "busy"
    static let job = "report"
    /// A job that would be due again at once if it were not retired.
    static let retiredJob = "purge"

    private let redlock: Redlock
    private let tasks: [Task<Void, any Error>]

    init(_ settings: SceneSettings, ledger: SceneLedger) throws {
        let redlock = try settings.client()
        self.redlock = redlock
        let jobOffset = Duration.seconds(Scene.jobHour * 3600)
        tasks = [
            Task { try await Self.contend(for: Self.keptLock, holding: .seconds(3600), redlock, ledger) },
            Task { try await Self.contend(for: Self.busyLock, holding: .milliseconds(300), redlock, ledger) },
            Task { try await redlock.every(.seconds(86_400), Self.job, offset: jobOffset) { _ in ledger.recordRun(of: Self.job) } },
            Task { try await redlock.every(.seconds(2), Self.retiredJob) { _ in ledger.recordRun(of: Self.retiredJob) } },
        ]
    }

    func stop() async {
        for task in tasks { task.cancel() }
        for task in tasks { _ = await task.result }
        await redlock.shutdown()
    }

    private static func contend(for resource: String, holding time: Duration, _ redlock: Redlock, _ ledger: SceneLedger) async throws {
        while true {
            // A procedure may cost an outage or a lease, and so may a busy machine.
            try? await redlock.withLock(resource) { lease in
                ledger.record(lease)
                try await Task.sleep(for: time)
            }
            try await Task.sleep(for: .milliseconds(100))
        }
    }
}
