import RedlockCore
import RedlockNode

/// One setting that can be given by name, in a configuration file or in the environment, with its parser. Services and
/// the `redlock` command share this table, so they accept the same names and values.
package struct Setting: Sendable {
    /// The setting's key in a configuration file, such as `max-ttl`.
    package let name: String
    /// Whether a YAML file must give the value as a string, because other parsers turn `null` into a missing value, and
    /// `007` into the number 7.
    package let isText: Bool
    /// Parses a value and stores it in a configuration, or throws a `Remedy`. Surrounding white space and quotes are
    /// ignored.
    package let read: @Sendable (String, inout RedlockConfiguration) throws(Remedy) -> Void

    /// The environment variable for a setting's name: `REDLOCK_MAX_TTL` for `max-ttl`.
    package static func variable(_ name: String) -> String {
        "REDLOCK_" + String(name.uppercased().map { $0 == "-" || $0 == "." ? "_" : $0 })
    }

    /// The error for an unusable value. Its text says what to write instead.
    package struct Remedy: Error, CustomStringConvertible {
        package let description: String

        init(_ description: String) { self.description = description }
    }

    /// All settings that operators can change without touching code.
    package static let all = [
        Setting("max-ttl") { text, configuration throws(Remedy) in
            configuration.maxTTL = try duration(text, .milliseconds(10) ... .seconds(24 * 3600), "10ms to 24h")
        },
        Setting("prefix", isText: true) { text, configuration throws(Remedy) in
            guard text.utf8.count <= 1024 else { throw Remedy("it has \(text.utf8.count) bytes, and at most 1024 are allowed") }
            configuration.keyPrefix = text
        },
        Setting("drift") { text, configuration throws(Remedy) in
            guard let factor = Double(text), (0...0.5).contains(factor) else {
                throw Remedy("write a number from 0 to 0.5, such as 0.01 for 1%")
            }
            configuration.driftFactor = factor
        },
        Setting("quarantine", flag: \.quarantinesRestartedNodes),
        Setting("failover") { text, configuration throws(Remedy) in
            configuration.failover = try duration(text, .zero ... .seconds(3600), "0s to 1h")
        },
        Setting("timeout") { text, configuration throws(Remedy) in
            configuration.connection.timeout = try duration(text, .milliseconds(10) ... .seconds(3600), "10ms to 1h")
        },
        Setting("attempt-timeout") { text, configuration throws(Remedy) in
            configuration.attemptTimeout = try duration(text, .milliseconds(1) ... .seconds(3600), "1ms to 1h")
        },
        Setting("waiting") { text, configuration throws(Remedy) in
            configuration.waiting = try duration(text, .zero ... .seconds(secondsPerYear), "0s to a year")
        },
        Setting("waiting-for-nodes") { text, configuration throws(Remedy) in
            configuration.waitingForNodes = try duration(text, .zero ... .seconds(secondsPerYear), "0s to a year")
        },
        Setting("wait-for-release", flag: \.waitsForRelease),
        Setting("wait-through-shutdown", flag: \.waitsThroughShutdown),
        Setting("fencing", flag: \.fencing),
        Setting("scripts", flag: \.usesScripts),
        Setting("holder-name", isText: true) { text, configuration throws(Remedy) in
            if let fault = LockValue.fault(ofName: text) { throw Remedy("it \(fault)") }
            configuration.holderName = text == "none" ? nil : HolderName(text)
        },
        Setting("lanes") { text, configuration throws(Remedy) in
            guard let lanes = Int(text), (1...64).contains(lanes) else { throw Remedy("write a number from 1 to 64") }
            configuration.lanes = lanes
        },
    ]

    private init(_ name: String, flag property: any WritableKeyPath<RedlockConfiguration, Bool> & Sendable) {
        self.init(name) { text, configuration throws(Remedy) in
            configuration[keyPath: property] = try Self.flag(text)
        }
    }

    private init(
        _ name: String, isText: Bool = false,
        read: @escaping @Sendable (String, inout RedlockConfiguration) throws(Remedy) -> Void
    ) {
        self.name = name
        self.isText = isText
        self.read = { text, configuration throws(Remedy) in
            guard !Self.hasPlaceholder(text, key: name) else {
                throw Remedy("it has a placeholder such as ${NAME}, which nothing has expanded; write the value itself")
            }
            try read(try Self.sanitized(text, "it"), &configuration)
        }
    }

    /// Strips accidental white space and quotes around a value, and rejects control characters inside it. Such a
    /// character is invisible, and in a key prefix it would name different locks.
    ///
    /// - Parameter name: What the error calls the value.
    private static func sanitized(_ text: String, _ name: String) throws(Remedy) -> String {
        let text = text.trimmedSetting
        guard !text.hasControlCharacter else { throw Remedy("\(name) has a control character in it; remove that") }
        return text
    }

    /// Whether the value of a variable has a comment in it, as after `REDLOCK_PREFIX=shop: # as in the service` in the environment file
    /// of Docker or systemd. That is a `#` next to white space, unless the whole value is in quotes.
    ///
    /// A password may contain anything, and a holder name such as `worker #3` decides nothing.
    package static func hasComment(_ text: String, key: String) -> Bool {
        guard key != "holder-name", !key.hasSuffix("password"), text.utf8.contains(UInt8(ascii: "#")) else { return false }
        return text.contains(/\s#|#\s/) && text.wholeMatch(of: /\s*("[^"]*"|'[^']*')\s*/) == nil
    }

    /// What follows the name of a setting that `hasComment`. The value is left out, because it may be a URL with a password.
    package static let commentRemedy = "has a comment in its value; move the comment to a line of its own"

    /// Whether a prefix has a placeholder that a shell or a template should have replaced: `${name}`, `$(name)`, `$NAME` or `{{ name }}`.
    /// Any other setting that decides which lock is acquired fails to parse or to connect with such a value.
    ///
    /// Single quotes around the whole value make it literal. Double quotes don't, because Docker keeps those of an environment file.
    package static func hasPlaceholder(_ text: String, key: String) -> Bool {
        guard key == "prefix", text.contains("$") || text.contains("{{"), text.wholeMatch(of: /\s*'.*'\s*/) == nil else { return false }
        return text.contains(/\$\{.+\}|\$\(.+\)|\{\{.+\}\}|\$[A-Z][A-Z0-9_]*(?![A-Za-z0-9_])/)
    }

    /// The names of the TLS options that apply to all nodes, which are nested under the key `tls`.
    package static let tlsNames = ["ca", "cert", "key", "server-name", "min-version"]

    /// What precedes the keys `user`, `password` and `tls` if they are for Sentinels.
    package static let sentinelScope = "sentinel."

    /// Builds the TLS options for all nodes. Returns nil if none of them is set.
    ///
    /// - Parameters:
    ///   - scope: What errors put before `tls`: `sentinelScope`, or nothing for the servers.
    ///   - text: Looks up the value for one of `tlsNames`.
    static func tlsOptions(in scope: String, _ text: (String) throws -> String?) throws -> NodeEndpoint.TLSOptions? {
        var values: [String: String] = [:]
        for name in tlsNames {
            if let value = try text(name) { values[name] = try sanitized(value, "\(scope)tls.\(name)") }
        }
        guard !values.isEmpty else { return nil }
        var options = NodeEndpoint.TLSOptions()
        options.caFile = values["ca"]
        options.certificateFile = values["cert"]
        options.keyFile = values["key"]
        options.serverName = values["server-name"]
        guard let oldest = NodeEndpoint.TLSVersion(rawValue: values["min-version"] ?? "1.2") else {
            throw Remedy("\(scope)tls.min-version is not a version of TLS that can be asked for; write 1.2 or 1.3")
        }
        options.oldestVersion = oldest
        return options
    }

    /// The first of the variables in which hosting platforms announce their Redis that is set; nil if none is.
    ///
    /// Errors only mention such a variable. Its server is often a cache, so nobody should lock on it by accident.
    ///
    /// - Parameter variable: Looks up an environment variable.
    package static func platformVariable(_ variable: (String) -> String?) -> String? {
        let names = [
            "REDIS_TLS_URL", "REDIS_URL", "REDIS_PRIVATE_URL", "REDIS_URI", "REDISCLOUD_URL", "VALKEY_URL", "VALKEY_URI", "KV_URL",
        ]
        return names.first { variable($0)?.trimmedSetting.isEmpty == false }
    }

    /// The end of the library's error for a configuration without nodes; empty unless a platform's variable is set.
    static func platformAdvice(_ variable: (String) -> String?) -> String {
        platformVariable(variable).map { "; \($0) is set but never read: to lock on that server, give its value as a node's URL" } ?? ""
    }

    /// Strips a byte-order mark, and the final line break that editors and Kubernetes secrets leave. Everything else
    /// may be part of the password, including quotes and spaces.
    package static func password(in text: String) -> String {
        let text = text.first == "\u{FEFF}" ? text.dropFirst() : text[...]
        return String(text.last?.isNewline == true ? text.dropLast() : text)
    }
}

// MARK: - Parsing values

extension Setting {
    private static func flag(_ text: String) throws(Remedy) -> Bool {
        switch text.lowercased() {
        case "true", "yes", "on", "1": return true
        case "false", "no", "off", "0": return false
        default: throw Remedy("write true or false")
        }
    }

    private static func duration(_ text: String, _ range: ClosedRange<Duration>, _ rangeInWords: String) throws(Remedy) -> Duration {
        let duration = try duration(text)
        guard range.contains(duration) else { throw Remedy("it must be \(rangeInWords)") }
        return duration
    }

    private static let secondsPerYear = 365 * 24 * 3600

    /// Parses a duration such as `500ms`, `10s`, `1.5s`, `2m`, `1h` or `1d`. At most a year is accepted.
    package static func duration(_ text: String) throws(Remedy) -> Duration {
        guard let duration = TimeText.span(in: text, allowingDays: true)?.duration else {
            throw Remedy("write a number and a unit: 500ms, 10s, 1.5s, 2m or 1h")
        }
        // A longer duration is probably a mistake.
        guard duration <= .seconds(secondsPerYear) else { throw Remedy("a year is the most; write for example 10s or 2m") }
        return duration
    }
}
