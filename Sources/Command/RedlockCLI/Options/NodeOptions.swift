import ArgumentParser
import CommandOutput
import Foundation
import Redlock
import RedlockCore
import RedlockNode

/// The options that all subcommands share: the nodes, and the settings of their clients.
struct NodeOptions: ParsableArguments, Sendable {
    @Option(
        help: ArgumentHelp(
            "A node's URL, such as redis://host:port. Repeat for each node. (default: from --config, REDLOCK_NODES or REDLOCK_CONFIG)",
            valueName: "url"))
    var node: [String] = []

    @Option(
        help: ArgumentHelp(
            "A YAML or JSON file with settings such as nodes, max-ttl, prefix, passwords and TLS. It replaces the default file entirely. (default: REDLOCK_CONFIG)",
            valueName: "file"),
        completion: .file())
    var config: String?

    @Option(
        help: ArgumentHelp(
            "The key prefix, which is prepended to RESOURCE. Must be the same in all clients. (default: from --config, REDLOCK_PREFIX or REDLOCK_CONFIG, or none)",
            valueName: "text"))
    var prefix: String?

    @Option(
        help: ArgumentHelp(
            "The longest TTL that any client uses. Must be the same in all clients. A higher value lengthens the pause after a restart or failover. (default: 60s)",
            valueName: "duration"))
    var maxTtl: String?

    @Option(
        help: ArgumentHelp(
            "Treat each node as an endpoint that fails over. After one client has reached the new primary, an endpoint may still route other clients' new connections to the old primary. Pass the longest time that this can last. If the value is too low, two clients can hold the same lock. (default: REDLOCK_FAILOVER, or no failover)",
            valueName: "duration"))
    var failover: String?

    @Flag(help: "Count a node's votes immediately after it restarts. Unsafe: two clients can hold the same lock.")
    var noQuarantine = false

    @Option(
        help: ArgumentHelp(
            "The timeout for connecting to a node, and for each response. (default: 3s; for run, 1s to connect and 500ms per response)",
            valueName: "duration"))
    var timeout: String?

    /// Resolves the configuration of a subcommand other than `run`.
    func deployment() throws -> Deployment { try deployment(of: settings(), isQuiet: false) }

    /// Reads the settings. In order of precedence: options, the file of `--config`, environment variables, the file of REDLOCK_CONFIG.
    /// With `--config`, that last file does not apply at all.
    func settings() throws -> Settings {
        var environment = ProcessInfo.processInfo.environment
        UnknownVariables.warnings(about: environment).forEach(StandardError.log)
        var settings = Settings()
        settings.outer = OuterRun(in: environment).map { (run: $0, state: $0.process.readState()) }
        if let outer = settings.outer, node.isEmpty, config == nil {
            environment = try outer.run.passingOptions(to: environment, state: outer.state)
        }
        let defaultFile = ConfigurationReader(defaultFileIn: environment)
        if config == nil, !defaultFile.path.isEmpty {
            settings.file = defaultFile
            do { try defaultFile.read(into: &settings) } catch let error as ValidationError {
                throw ValidationError("REDLOCK_CONFIG cannot be used: \(error.message)")
            }
        }
        try settings.read(environment: environment)
        if let config {
            let file = ConfigurationReader(path: config, environment: environment)
            settings.file = file
            try file.read(into: &settings)
        }
        if !node.isEmpty {
            try settings.setNodes(node, from: "--node")
            settings.keysOfOptions.insert("nodes")
        }
        let options: [(key: String, text: String?)] = [
            ("prefix", prefix), ("max-ttl", maxTtl), ("failover", failover), ("timeout", timeout), ("attempt-timeout", timeout),
            ("quarantine", noQuarantine ? "false" : nil),
        ]
        for case (let key, let text?) in options {
            try settings.set(key, to: text, at: "--\(key)")
            settings.keysOfOptions.insert(key)
        }
        return settings
    }

    /// Rejects settings with which a run could take another lock than its user means, because a shared setting has fallen back on its
    /// default. Other subcommands only warn.
    func refuseLostSettings(in settings: Settings) throws {
        let environment = settings.environment
        let removed = RemovedVariables(in: environment)
        if let error = LostSettings.error(about: removed, in: settings) { throw ValidationError(error) }
        guard config != nil else { return }
        let replaced = ReplacedFile(ConfigurationReader(defaultFileIn: environment).outline(), in: environment)
        if let error = replaced.error(for: settings) { throw ValidationError(error) }
    }

    /// - Parameter isQuiet: whether to leave out the warnings about certificates, and about a replaced file of other servers.
    func deployment(of settings: Settings, isQuiet: Bool) throws -> Deployment {
        let environment = settings.environment
        // This warning comes even with `--quiet`, because cron's mail may be its only reader. It also explains some of the errors below.
        let removed = RemovedVariables(in: environment)
        if let warning = LostSettings.warning(about: removed, in: settings, replacesFile: config != nil) { StandardError.log(warning) }
        var deployment = try settings.deployment()
        do { try HarnessBoundary.refuseOtherNodes(among: deployment.endpoints) } catch { throw ValidationError(error.message) }
        try settings.refuseUserWithoutPassword(in: deployment)
        deployment.commandTemplate = CommandTemplate(
            config: config, nodeCount: node.count, prefix: prefix, maxTTL: maxTtl, failover: failover)
        if config != nil {
            let replaced = ReplacedFile(ConfigurationReader(defaultFileIn: environment).outline(), in: environment)
            if let warning = replaced.warning(for: settings, isQuiet: isQuiet) { StandardError.log(warning) }
        }
        guard !isQuiet else { return deployment }
        for node in deployment.endpoints {
            if let warning = NodeWarning(aboutCertificateOf: node), !node.accepts(warning) { StandardError.log("\(node) \(warning)") }
        }
        return deployment
    }
}
