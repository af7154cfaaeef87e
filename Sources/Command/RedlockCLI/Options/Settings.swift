import ArgumentParser
import CommandOutput
import Redlock
import RedlockCore
import RedlockNode

/// Accumulates settings from configuration files, the environment and the command line. A later source overrides an
/// earlier one.
///
/// A setting has one name: `max-ttl` in a file, `--max-ttl` on the command line, and REDLOCK_MAX_TTL in the
/// environment. Services read the same names, so they can share the file.
struct Settings: Sendable {
    /// The keys of the logins and TLS options, for the servers and for the Sentinels.
    static let accessKeys = ["", Setting.sentinelScope].flatMap { scope in
        (["user", "password"] + Setting.tlsNames.map { "tls." + $0 }).map { scope + $0 }
    }

    var nodes: [ListedNode]? {
        didSet { keysAboveEnvironment.insert("nodes") }
    }
    /// The file, variable or option that listed the nodes.
    var nodesSource = ""
    var passwordVariables: [String] = []
    /// The credentials and TLS options that each source sets for all nodes, highest precedence first. The environment has no file.
    var common: [(file: String?, access: AccessSettings)] = []
    /// The variable in which a hosting platform announces its Redis, if one is set. Only an error mentions it.
    private var platformVariable: String?
    private(set) var values: [String: String] = [:]
    private(set) var configuration = RedlockConfiguration(nodes: [])
    /// The keys that were set after the environment was read, and so override its variables.
    private(set) var keysAboveEnvironment: Set<String> = []
    /// The keys that command-line options have set.
    var keysOfOptions: Set<String> = []
    /// The file of `--config` or REDLOCK_CONFIG, whichever applies.
    var file: ConfigurationReader?
    /// The variables that were read, with any options that an outer run has passed on.
    private(set) var environment: [String: String] = [:]
    /// The run under which this command was started, if it has left a record.
    var outer: (run: OuterRun, state: RunProcess.State)?

    /// Reads the REDLOCK_ variables. An empty variable counts as unset.
    mutating func read(environment: [String: String]) throws {
        self.environment = environment
        func value(_ name: String) -> String? {
            environment[Setting.variable(name)].flatMap { $0.trimmedSetting.isEmpty ? nil : $0 }
        }
        for key in ["nodes", "config"] + Self.accessKeys + Setting.all.map(\.name) {
            try require(!Setting.hasComment(value(key) ?? "", key: key), "\(Setting.variable(key)) \(Setting.commentRemedy)")
        }
        platformVariable = Setting.platformVariable { environment[$0] }
        let urls = URLList.urls(in: value("nodes") ?? "")
        if !urls.isEmpty { try setNodes(urls, from: "REDLOCK_NODES") }
        do {
            let access = try AccessSettings { scope, key in value(scope + key) }
            common.insert((file: nil, access: access), at: 0)
        } catch {
            throw ValidationError("in the environment, \(error)")
        }
        for name in Setting.all.map(\.name) {
            if let text = value(name) { try set(name, to: text, at: Setting.variable(name)) }
        }
        if PassedSettings.hasEmptyPrefix(in: environment) { try set("prefix", to: "", at: Setting.variable("prefix")) }
        keysAboveEnvironment = []
    }

    /// Replaces the list of nodes.
    mutating func setNodes(_ urls: [String], from source: String) throws {
        nodesSource = source
        nodes = try urls.enumerated().map { index, url in
            try ListedNode(url, at: "node \(index + 1) in \(source)", isOption: source == "--node")
        }
    }

    /// Parses and stores one setting. The error names `place`, and not the value, which may be a misplaced secret.
    mutating func set(_ name: String, to text: String, at place: String) throws {
        do { try Setting.all.first { $0.name == name }?.read(text, &configuration) } catch {
            throw ValidationError("\(place) cannot be used: \(error)")
        }
        values[name] = text
        keysAboveEnvironment.insert(name)
    }

    /// The logins and TLS options for a node: its own, and then those of each source in order of precedence.
    func access(completing own: AccessSettings) -> AccessSettings {
        var shared = AccessSettings()
        for source in common {
            var lower = source.access
            // A user alone must not take a lower source's password, which belongs to another user.
            if lower.servers.password == nil { lower.servers.user = nil }
            if lower.sentinels.password == nil { lower.sentinels.user = nil }
            let listsNode = source.file == nodesSource
            // Within a file, a node's own `tls` replaces the whole common one, whose server name may not fit it.
            if listsNode, own.servers.tls != nil { lower.servers.tls = nil }
            if listsNode, own.sentinels.tls != nil { lower.sentinels.tls = nil }
            shared.complete(from: lower, keepingItsUser: listsNode)
        }
        var access = own
        access.complete(from: shared)
        return access
    }

    /// Rejects a variable that names a user without a password, unless all nodes log in as that user anyway.
    func refuseUserWithoutPassword(in deployment: Deployment) throws {
        for (scope, side) in common.first(where: { $0.file == nil })?.access.sides ?? [] {
            guard let user = side.userWithoutPassword else { continue }
            let hosts = scope.isEmpty ? deployment.endpoints : deployment.endpoints.flatMap(\.witnessEndpoints)
            try require(
                !hosts.isEmpty && hosts.allSatisfy { $0.credentials?.user ?? "default" == user },
                "\(Setting.variable(scope + "user")) is set without \(Setting.variable(scope + "password")); set both, or neither")
        }
    }

    /// Validates the list of nodes, and completes each with the common credentials, TLS options and `failover`.
    func deployment() throws -> Deployment {
        guard let nodes else {
            let platformAdvice = platformVariable.map {
                "; \($0) is set but never read: to lock on that server, set REDLOCK_NODES=\"$\($0)\""
            }
            throw ValidationError(
                "there are no nodes; add --node redis://host:port for each, or list them in REDLOCK_NODES, separated by commas, "
                    + "or in a file for --config" + (platformAdvice ?? ""))
        }
        var endpoints = try nodes.map { try $0.endpoint(with: access(completing: $0.access)) }
        try require(
            endpoints.count <= NodeSet.capacity,
            "there are \(endpoints.count) nodes; at most \(NodeSet.capacity) are allowed, and 3 or 5 are usual")
        for (index, node) in endpoints.enumerated() {
            guard let first = endpoints[..<index].firstIndex(where: { $0.identity == node.identity }) else { continue }
            throw ValidationError(
                "nodes \(first + 1) and \(index + 1) in \(nodesSource) are the same server (\(node)), which would vote twice; list it once"
            )
        }
        var configuration = configuration
        do { try configuration.applyFailover(to: &endpoints) } catch { throw ValidationError(error.message) }
        configuration.nodes = endpoints.map(RedlockConfiguration.Node.init)
        let timeout = values["timeout"] == nil ? nil : configuration.connection.timeout
        if let timeout, values["attempt-timeout"] == nil { configuration.attemptTimeout = timeout }
        return Deployment(
            endpoints: endpoints, configuration: configuration, timeout: timeout, passwordVariables: passwordVariables)
    }
}

// MARK: - What a missing source would change

extension Settings {
    /// Whether the variable for a key would take effect, if it were set.
    func wouldUse(variableFor key: String) -> Bool {
        var aboveEnvironment = self
        aboveEnvironment.common = Array(common.prefix { $0.file != nil })
        return !keysAboveEnvironment.contains(key) && aboveEnvironment.nodesLeaveOpen(key)
    }

    /// Whether a key would take effect if the file of REDLOCK_CONFIG had it, because no source has set it.
    func wouldUse(defaultFileKey key: String) -> Bool {
        key == "nodes" ? nodes == nil : values[key] == nil && nodesLeaveOpen(key)
    }

    /// Whether some node has a use for a key. A URL can have its own `failover` and login, and only some nodes have Sentinels or TLS.
    private func nodesLeaveOpen(_ key: String) -> Bool {
        guard key == "failover" || Self.accessKeys.contains(key) else { return true }
        // The missing key may be the very reason why there are no usable nodes, as with a certificate that lacks its private key.
        guard let endpoints = try? nodes?.map({ try $0.endpoint(with: access(completing: $0.access)) }) else { return true }
        let sentinels = endpoints.filter { $0.sentinelAccess != nil }.flatMap(\.witnessEndpoints)
        let hosts = key.hasPrefix(Setting.sentinelScope) ? sentinels : endpoints
        let tls = hosts.compactMap(\.tls)
        return switch key.trimmingPrefix(Setting.sentinelScope) {
        case "failover": hosts.contains { $0.failover?.delay == nil && $0.failover?.hasEnoughWitnesses != true }
        case "tls.ca": tls.contains { $0.caFile == nil }
        case "tls.cert", "tls.key": tls.contains { $0.certificateFile == nil }
        case "tls.server-name": tls.contains { $0.serverName == nil }
        case "tls.min-version": tls.contains { $0.oldestVersion != .tls13 }
        default: hosts.contains { $0.credentials == nil }
        }
    }
}
