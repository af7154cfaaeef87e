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

    /// Resolves the configuration. In order of precedence: options, the file of `--config`, environment variables, the
    /// file of REDLOCK_CONFIG. With `--config`, that last file does not apply at all.
    ///
    /// - Parameter isQuiet: whether to leave out the warnings about a replaced file, logins and certificates.
    func deployment(isQuiet: Bool = false) throws -> Deployment {
        let environment = ProcessInfo.processInfo.environment
        UnknownVariables.warnings(about: environment).forEach(StandardError.log)
        var settings = Settings()
        let defaultFile = ConfigurationReader(defaultFileIn: environment)
        if config == nil, !defaultFile.path.isEmpty {
            do { try defaultFile.read(into: &settings) } catch let error as ValidationError {
                throw ValidationError("REDLOCK_CONFIG cannot be used: \(error.message)")
            }
        }
        try settings.read(environment: environment)
        if let config { try ConfigurationReader(path: config, environment: environment).read(into: &settings) }
        if !node.isEmpty { try settings.setNodes(node, from: "--node") }
        for (name, text) in [
            ("prefix", prefix), ("max-ttl", maxTtl), ("failover", failover), ("timeout", timeout),
            ("attempt-timeout", timeout),
        ] {
            if let text { try settings.set(name, to: text, at: "--\(name)") }
        }
        if noQuarantine { try settings.set("quarantine", to: "false", at: "--no-quarantine") }
        // This warning comes even with `--quiet`, because cron's mail may be its only reader. It also explains some of the errors below.
        let removed = RemovedVariables(in: environment)
        if let warning = LostSettings.warning(about: removed, in: settings, replacesFile: config != nil) { StandardError.log(warning) }
        var deployment = try settings.deployment()
        deployment.commandTemplate = CommandTemplate(
            config: config, nodeCount: node.count, prefix: prefix, maxTTL: maxTtl, failover: failover)
        guard !isQuiet else { return deployment }
        if config != nil, let warning = LostSettings.warning(aboutReplacedFileWith: defaultFile.keys(), in: settings) {
            StandardError.log(warning)
        }
        settings.ignoredUserWarnings(in: deployment).forEach(StandardError.log)
        for node in deployment.endpoints {
            if let warning = NodeWarning(aboutCertificateOf: node), !node.accepts(warning) { StandardError.log("\(node) \(warning)") }
        }
        return deployment
    }
}
