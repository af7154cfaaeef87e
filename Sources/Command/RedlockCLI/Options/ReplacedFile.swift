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
        guard !lost.isEmpty, !isQuiet || hasAddress(in: settings, where: Self.haveEqualPorts) else { return nil }
        return "warning: --config replaces the whole file of REDLOCK_CONFIG, so this command may not exclude that file's clients; "
            + "set \(lost.joined(separator: ", ")) in both files, or unset REDLOCK_CONFIG"
    }

    /// Why a run must not go on; nil if it loses nothing, or if it uses other servers, like a separate application.
    func error(for settings: Settings) -> String? {
        let lost = lostKeys(in: settings)
        guard !lost.isEmpty, hasAddress(in: settings, where: Self.mayBeEqual) else { return nil }
        return "--config replaces the whole file of REDLOCK_CONFIG, so this run would not exclude that file's clients; "
            + "set \(lost.joined(separator: ", ")) in both files"
    }

    /// Whether a node of the command matches one of the file's clients, in the same database. True if their nodes are unknown.
    private func hasAddress(in settings: Settings, where matches: (NodeEndpoint.Address, NodeEndpoint.Address) -> Bool) -> Bool {
        func addresses(of node: NodeEndpoint) -> [NodeEndpoint.Address] { [node.address] + node.witnessEndpoints.map(\.address) }
        guard let nodes = settings.nodes else { return false }
        let theirs = (outline.urls + URLList.urls(in: environment["REDLOCK_NODES"] ?? "")).compactMap { try? NodeEndpoint($0) }
        for node in nodes.compactMap({ try? NodeEndpoint($0.text) }) {
            let others = theirs.filter { $0.database == node.database }.flatMap(addresses(of:))
            for address in addresses(of: node) where others.contains(where: { matches(address, $0) }) { return true }
        }
        return theirs.isEmpty
    }

    private static func haveEqualPorts(_ one: NodeEndpoint.Address, _ other: NodeEndpoint.Address) -> Bool {
        guard case .host(_, let port) = one, case .host(_, let otherPort) = other else { return false }
        return port == otherPort
    }

    /// No name is looked up, so a name may stand for any IP address.
    private static func mayBeEqual(_ one: NodeEndpoint.Address, _ other: NodeEndpoint.Address) -> Bool {
        guard case .host(let host, let port) = one, case .host(let otherHost, let otherPort) = other else { return one == other }
        func isName(_ host: String) -> Bool { !host.contains(":") && host.contains { $0.isLetter } }
        guard port == otherPort else { return false }
        // A search domain completes a short name, and a name may end with a dot.
        return isName(host) != isName(otherHost) || "\(host).".hasPrefix("\(otherHost).") || "\(otherHost).".hasPrefix("\(host).")
    }
}
