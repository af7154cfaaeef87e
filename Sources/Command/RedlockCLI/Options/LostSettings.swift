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

    /// The shared settings that nothing sets here. An empty variable says that the default is meant.
    private static func unsetKeys(in settings: Settings) -> [String] {
        shared.filter { settings.environment[Setting.variable($0)] == nil && settings.wouldUse(defaultFileKey: $0) }
    }

    /// Why a run must not go on with the defaults of shared settings; nil if it may.
    static func error(about removed: RemovedVariables, in settings: Settings) -> String? {
        // The file of REDLOCK_CONFIG counts even with `--config`, because the command may use that file's servers (``ReplacedFile``).
        let hidden = unsetKeys(in: settings).filter { removed.contains(sharedKey: $0) || removed.contains(fileKey: $0) }
        // `--pass-nodes` only restores the variables for a command with its own nodes. Any other command would get the options too.
        guard !hidden.isEmpty, settings.nodes != nil else { return differenceFromOuterRun(removed, in: settings) }
        return fallback(on: hidden, remedy: "add --pass-nodes to each outer run, or ")
    }

    /// Describes the defaults that this run would use on the servers of an outer run that has other values. Only the user knows
    /// whether the command belongs with that run, or with direct calls of itself.
    private static func differenceFromOuterRun(_ removed: RemovedVariables, in settings: Settings) -> String? {
        let keys = unsetKeys(in: settings).filter(removed.contains(keyOfRun:))
        guard !keys.isEmpty, settings.outer?.state != .ended else { return nil }
        guard settings.nodes != nil else {
            return "this command has no nodes; add --pass-nodes to the outer `redlock run` to pass on its nodes and "
                + "\(keys.joined(separator: ", ")); if this command also runs on its own, give it --node or --config as well"
        }
        return settings.outer?.run.mayShareServer(with: settings) == false ? nil : fallback(on: keys, remedy: "")
    }

    private static func fallback(on keys: [String], remedy: String) -> String {
        "an outer `redlock run` has set \(keys.joined(separator: ", ")), and this run would use the default; "
            + "\(remedy)set \(keys.map(Setting.variable).joined(separator: ", ")) here (empty for the default)"
    }

    /// The warning about removed variables that would have decided an essential setting.
    ///
    /// - Parameter replacesFile: whether `--config` is given, so that the file of REDLOCK_CONFIG would not have applied.
    static func warning(about removed: RemovedVariables, in settings: Settings, replacesFile: Bool) -> String? {
        let defaulted = unsetKeys(in: settings).filter(removed.contains(sharedKey:))
        var lost = essential.filter {
            defaulted.contains($0) || removed.contains(Setting.variable($0)) && settings.wouldUse(variableFor: $0)
        }
        .map(Setting.variable)
        let lostKeys = essential.filter { key in
            removed.contains(fileKey: key) && settings.environment[Setting.variable(key)] == nil && settings.wouldUse(defaultFileKey: key)
        }
        if !replacesFile, !lostKeys.isEmpty { lost.append("REDLOCK_CONFIG (\(lostKeys.joined(separator: ", ")))") }
        guard !lost.isEmpty else { return differenceFromOuterRun(removed, in: settings).map { "warning: \($0)" } }
        return "warning: this command runs without \(lost.joined(separator: ", ")), \(explanation)"
    }

    /// What follows the name of a removed variable in a message.
    static let explanation = "which an outer `redlock run` has removed from the environment; add --pass-nodes to each outer run"
}
