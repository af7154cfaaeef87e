import CommandOutput
import RedlockCore

/// Writes the `redlock` commands that remedies offer for copying into a shell.
///
/// A command repeats the options that chose the nodes and their settings. Without them it would fall back on the environment:
/// `release --force` could free another service's lock of the same name, and `admit` could end the quarantine of other nodes.
struct CommandTemplate: Sendable {
    private var sharedOptions: [String] = []

    /// The arguments are the options of this process, as far as they were given.
    init(config: String? = nil, nodeCount: Int = 0, prefix: String? = nil, maxTTL: String? = nil, failover: String? = nil) {
        if let config { sharedOptions.append(Self.option("--config", config, placeholder: "FILE")) }
        // A URL may have a password in it.
        sharedOptions += Array(repeating: "--node URL", count: nodeCount)
        if let prefix { sharedOptions.append(Self.option("--prefix", prefix, placeholder: "PREFIX")) }
        if let maxTTL { sharedOptions.append(Self.option("--max-ttl", maxTTL, placeholder: "DURATION")) }
        if let failover { sharedOptions.append(Self.option("--failover", failover, placeholder: "DURATION")) }
    }

    /// A command about all nodes, in backticks.
    func command(_ verb: String) -> String {
        let arguments = ([verb] + sharedOptions).joined(separator: " ")
        return "`redlock \(arguments)`"
    }

    /// A command about one lock or job, in backticks.
    func command(_ verb: String, _ name: String, _ ownOptions: String...) -> String {
        let options = ownOptions + sharedOptions
        let word = Self.word(name, placeholder: "NAME")
        let arguments = Self.looksLikeOption(name) ? options + ["--", word] : [word] + options
        return "`redlock \(verb) \(arguments.joined(separator: " "))`"
    }

    /// A command that takes a lock and prints its fencing token, in backticks.
    func tokenCommand(_ name: String) -> String {
        let arguments = [Self.word(name, placeholder: "NAME")] + sharedOptions
        return "`redlock run \(arguments.joined(separator: " ")) -- printenv REDLOCK_FENCING_TOKEN`"
    }

    /// An option with its value, quoted for a shell.
    static func option(_ name: String, _ value: String, placeholder: String) -> String {
        let separator = looksLikeOption(value) ? "=" : " "
        return name + separator + word(value, placeholder: placeholder)
    }

    /// A text that cannot be printed verbatim between backticks is left to the operator, as a placeholder.
    private static func word(_ text: String, placeholder: String) -> String {
        let isPrintable = Escaping.visible(text) == text && !text.unicodeScalars.contains("`")
        return isPrintable ? Quoting.shellWord(text) : placeholder
    }

    private static func looksLikeOption(_ text: String) -> Bool { text.unicodeScalars.first == "-" }
}
