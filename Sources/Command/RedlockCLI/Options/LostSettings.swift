import Redlock

/// The errors and warnings about settings that an outer run has had, but that do not reach this command. Pure.
///
/// No server objects to a lost prefix or `max-ttl`. The command only stops excluding the clients that have the setting.
enum LostSettings {
    /// The settings that all clients must share, beside the nodes.
    static let shared = ["prefix", "max-ttl", "drift", "quarantine", "failover"]
    /// The settings that decide which lock is taken and how safely, or without which the nodes refuse the command.
    static let essential = ["nodes", "scripts"] + shared + Settings.accessKeys

    /// The shared settings whose loss would change something, because their values are not the defaults.
    static func sharedKeys(changedBy values: [String: String]) -> [String] {
        let usual = RedlockConfiguration(nodes: [])
        return shared.filter { key in
            guard let text = values[key] else { return false }
            var given = usual
            guard (try? Setting.all.first { $0.name == key }?.read(text, &given)) != nil else { return true }
            return (given.keyPrefix, given.maxTTL, given.driftFactor, given.quarantinesRestartedNodes, given.failover)
                != (usual.keyPrefix, usual.maxTTL, usual.driftFactor, usual.quarantinesRestartedNodes, usual.failover)
        }
    }

    /// The shared settings that an outer run has set, and that are at their defaults here.
    private static func defaulted(_ removed: RemovedVariables, in settings: Settings) -> [String] {
        shared.filter { removed.contains(sharedKey: $0) && settings.wouldUse(defaultFileKey: $0) }
    }

    /// Why a run must not go on with the defaults of shared settings; nil if it may.
    static func error(about removed: RemovedVariables, in settings: Settings) -> String? {
        let hidden = defaulted(removed, in: settings)
        let lost = shared.filter { hidden.contains($0) || removed.contains(passedKey: $0) && settings.wouldUse(defaultFileKey: $0) }
        guard !lost.isEmpty else { return nil }
        let passing = hidden.isEmpty ? "" : "add --pass-nodes to each outer run, or "
        return "an outer `redlock run` has set \(lost.joined(separator: ", ")), and this run would use the default; "
            + "\(passing)set \(lost.map(Setting.variable).joined(separator: ", ")) here (empty for the default)"
    }

    /// The warning about removed variables that would have decided an essential setting.
    ///
    /// - Parameter replacesFile: whether `--config` is given, so that the file of REDLOCK_CONFIG would not have applied.
    static func warning(about removed: RemovedVariables, in settings: Settings, replacesFile: Bool) -> String? {
        let defaulted = defaulted(removed, in: settings)
        var lost = essential.filter {
            defaulted.contains($0) || removed.contains(Setting.variable($0)) && settings.wouldUse(variableFor: $0)
        }
        .map(Setting.variable)
        let lostKeys = essential.filter { removed.contains(fileKey: $0) && settings.wouldUse(defaultFileKey: $0) }
        if !replacesFile, !lostKeys.isEmpty { lost.append("REDLOCK_CONFIG (\(lostKeys.joined(separator: ", ")))") }
        guard !lost.isEmpty else { return nil }
        return "warning: this command runs without \(lost.joined(separator: ", ")), \(explanation)"
    }

    /// What follows the name of a removed variable in a message.
    static let explanation = "which an outer `redlock run` has removed from the environment; add --pass-nodes to each outer run"
}
