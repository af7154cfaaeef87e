import Redlock
import RedlockNode

/// The names of the variables that outer `redlock run` commands have removed from the environment, and that nobody has set again. Pure.
///
/// A run hides its settings and passwords from its command. An inner `redlock` would then fall back on the defaults, and could take
/// another lock without a word. So the run leaves the names, never the values, in one variable. For REDLOCK_CONFIG it lists the keys of
/// the file, which tell the inner command what it has lost. `:set` marks a shared setting whose variable was not at its default.
///
/// `:passed` marks each shared setting that the nearest outer run doesn't have at its default, whatever the source. Unlike the other
/// entries, these count only for that run's servers, and until it ends (``OuterRun``):
///
///     _REDLOCK_REMOVED="REDIS_PASSWORD REDLOCK_CONFIG:nodes REDLOCK_MAX_TTL:passed REDLOCK_PREFIX REDLOCK_PREFIX:set"
struct RemovedVariables {
    /// The name does not begin with REDLOCK_, because an earlier version would warn of it as an unknown setting, and remove it.
    static let variable = "_REDLOCK_REMOVED"
    private static let fileVariable = Setting.variable("config")

    private let environment: [String: String]
    private var entries: Set<String>

    init(in environment: [String: String]) {
        self.environment = environment
        let listed = (environment[Self.variable] ?? "").split(separator: " ")
        // A variable that is set again counts even if it is empty. So a script can say that it wants the default.
        let stillMissing = listed.filter { entry in environment[String(entry.prefix { $0 != ":" })] == nil }
        entries = Set(stillMissing.map(String.init))
    }

    /// The value of ``variable`` for a command; nil if nothing is missing.
    var value: String? { entries.isEmpty ? nil : entries.sorted().joined(separator: " ") }

    func contains(_ name: String) -> Bool { entries.contains(name) }

    /// Whether REDLOCK_CONFIG was removed, and its file had this key.
    func contains(fileKey key: String) -> Bool { entries.contains(Self.entry(forFileKey: key)) }

    /// Whether the variable of a shared setting was removed, and was not at its default.
    func contains(sharedKey key: String) -> Bool { entries.contains(Self.entry(forSharedKey: key)) }

    /// Whether the nearest outer run has a shared setting that is not at its default.
    func contains(keyOfRun key: String) -> Bool { entries.contains(Self.entry(forKeyOfRun: key)) }

    mutating func insert(sharedKeys: [String]) { entries.formUnion(sharedKeys.map(Self.entry(forSharedKey:))) }

    mutating func replaceKeysOfRun(with keys: [String]) {
        entries.subtract(LostSettings.shared.map(Self.entry(forKeyOfRun:)))
        entries.formUnion(keys.map(Self.entry(forKeyOfRun:)))
    }

    /// Adds the variables that this run removes. Those that are empty have had no effect, and are left out.
    ///
    /// - Parameter fileKeys: the keys in the file of REDLOCK_CONFIG.
    mutating func insert(_ names: [String], fileKeys: [String]) {
        for name in names where environment[name]?.trimmedSetting.isEmpty == false {
            entries.formUnion(name == Self.fileVariable ? fileKeys.map(Self.entry(forFileKey:)) : [name])
        }
    }

    private static func entry(forFileKey key: String) -> String { "\(fileVariable):\(key)" }

    private static func entry(forSharedKey key: String) -> String { "\(Setting.variable(key)):set" }

    private static func entry(forKeyOfRun key: String) -> String { "\(Setting.variable(key)):passed" }
}
