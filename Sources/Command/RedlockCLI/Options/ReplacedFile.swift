import Redlock
import RedlockNode

/// The file of REDLOCK_CONFIG when `--config` replaces it, and what the command loses with it. Pure.
struct ReplacedFile {
    private let outline: ConfigurationReader.Outline
    private let environment: [String: String]

    init(_ outline: ConfigurationReader.Outline, in environment: [String: String]) {
        self.outline = outline
        self.environment = environment
    }

    /// The file's shared settings that fall back on their defaults. An empty variable says that the default is meant.
    private func lostKeys(in settings: Settings) -> [String] {
        LostSettings.sharedKeys(changedBy: outline.values).filter {
            settings.wouldUse(defaultFileKey: $0) && environment[Setting.variable($0)] == nil
        }
    }

    /// - Parameter isQuiet: whether to warn only if the two may be one server under different hostnames.
    func warning(for settings: Settings, isQuiet: Bool) -> String? {
        let lost = lostKeys(in: settings)
        guard !lost.isEmpty, !isQuiet || hasAddress(in: settings, where: { $0.hasPortAndDatabase(of: $1) }) else { return nil }
        return "warning: --config replaces the whole file of REDLOCK_CONFIG, so this command may not exclude that file's clients; "
            + "set \(lost.joined(separator: ", ")) in both files, or unset REDLOCK_CONFIG"
    }

    /// Why a run must not go on; nil if it loses nothing, or if it uses other servers, like a separate application.
    func error(for settings: Settings) -> String? {
        let lost = lostKeys(in: settings)
        guard !lost.isEmpty, hasAddress(in: settings, where: { $0.mayEqual($1) }) else { return nil }
        return "--config replaces the whole file of REDLOCK_CONFIG, so this run would not exclude that file's clients; "
            + "set \(lost.joined(separator: ", ")) in both files"
    }

    /// Whether a node of the command matches one of the file's clients. True if their nodes are unknown.
    private func hasAddress(in settings: Settings, where matches: (ServerAddress, ServerAddress) -> Bool) -> Bool {
        guard settings.nodes != nil else { return false }
        let theirs = ServerAddress.all(in: outline.urls + URLList.urls(in: environment["REDLOCK_NODES"] ?? ""))
        return theirs.isEmpty || settings.serverAddresses.contains { own in theirs.contains { matches(own, $0) } }
    }
}
