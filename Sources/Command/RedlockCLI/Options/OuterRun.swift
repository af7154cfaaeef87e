import CommandOutput
import Foundation
import Redlock
import RedlockCore

/// What a run tells the `redlock` commands among its descendants about itself. Pure.
///
/// A run's options must not change the locks of a program that also runs without it, such as a service that it restarts, or a script
/// with its own `--config`. So the run never sets a variable such as REDLOCK_PREFIX. It leaves this record in a variable that only
/// `redlock` reads, and one rule applies: **an inner command without nodes of its own gets the options, until the run ends.**
struct OuterRun: Codable, Sendable {
    /// The name does not begin with REDLOCK_, because it is no setting.
    static let variable = "_REDLOCK_OUTER_RUN"
    private static let nodeVariables = ["nodes", "config"].map(Setting.variable)

    let process: RunProcess
    private let servers: [ServerAddress]
    /// The run's options, as changes to the environment. A nil value removes a variable. Empty without `--pass-nodes`.
    private let options: [String: String?]
    /// Hashes of the variables as the run found them, which show what a script has set since. A copy would defeat `unset REDLOCK_PASSWORD`.
    private let found: [String: UInt64]

    init(process: RunProcess, servers: [ServerAddress], options: [String: String?], found environment: [String: String]) {
        self.process = process
        self.servers = servers
        self.options = options
        let relevant = options.isEmpty ? [] : Self.nodeVariables + options.keys
        found = environment.filter { relevant.contains($0.key) }.mapValues(Self.hash)
    }

    init?(in environment: [String: String]) {
        guard let text = environment[Self.variable], let run = try? JSONDecoder().decode(Self.self, from: Data(text.utf8)) else {
            return nil
        }
        self = run
    }

    /// The value of ``variable``.
    func encoded() throws -> String { String(decoding: try JSONEncoder().encode(self), as: UTF8.self) }

    /// The environment from which an inner command without `--node` and `--config` reads its settings.
    func passingOptions(to environment: [String: String], state: RunProcess.State) throws -> [String: String] {
        func isUntouched(_ name: String) -> Bool { environment[name].map(Self.hash) == found[name] }
        guard state != .ended, Self.nodeVariables.allSatisfy(isUntouched) else { return environment }
        let changes = options.filter { isUntouched($0.key) }
        // If the command would work with and without the options, a wrong guess would acquire another lock.
        let worksAlone = Self.nodeVariables.contains { environment[$0]?.isEmpty == false }
        let changesLock = (Self.nodeVariables + LostSettings.shared.map(Setting.variable)).contains { changes[$0] != nil }
        try require(
            state == .running || !worksAlone || !changesLock,
            "an outer `redlock run` has passed its options on, but its process is not visible from here, and may have ended; "
                + "give this command its own --node or --config")
        return environment.changed(by: changes)
    }

    func mayShareServer(with settings: Settings) -> Bool {
        settings.serverAddresses.contains { own in servers.contains(where: own.mayEqual) }
    }

    private static func hash(_ value: String) -> UInt64 { LockValue.hash(Array(value.utf8)) }
}

extension [String: String] {
    /// This environment with some variables replaced. A nil value removes a variable.
    func changed(by changes: [String: String?]) -> [String: String] {
        changes.reduce(into: self) { environment, change in environment[change.key] = change.value }
    }
}
