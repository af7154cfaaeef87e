import RedlockCore
package import RedlockNode

/// A setting by its name in files and in the environment. Services and the `redlock` command read the same names and values.
package struct Setting: Sendable {
    /// As a file has it.
    package let name: String
    /// Whether a file must have it as a text, because others read `null` as nothing and `007` as 7.
    package let isText: Bool
    /// Whether the value is true or false.
    let isFlag: Bool
    /// Takes a value without what surrounds it by accident, or throws what to write instead.
    package let read: @Sendable (String, inout RedlockConfiguration) throws(Remedy) -> Void

    /// The name of a setting in the environment: `REDLOCK_MAX_TTL` for `max-ttl`.
    package static func variable(_ name: String) -> String {
        "REDLOCK_" + String(name.uppercased().map { $0 == "-" || $0 == "." ? "_" : $0 })
    }

    /// Says how to write a value that cannot be used as it is.
    package struct Remedy: Error, CustomStringConvertible {
        package let description: String

        init(_ description: String) { self.description = description }
    }

    /// Everything that operators may have to change. The rest is set in code.
    package static let all = [
        Setting("max-ttl") { text, all throws(Remedy) in
            all.maxTTL = try duration(text, .milliseconds(10) ... .seconds(24 * 3600), "10ms to 24h")
        },
        Setting("prefix", isText: true) { text, all throws(Remedy) in
            guard text.utf8.count <= 1024 else { throw Remedy("it has \(text.utf8.count) bytes, and at most 1024 are allowed") }
            all.keyPrefix = text
        },
        Setting("drift") { text, all throws(Remedy) in
            guard let factor = Double(text), (0...0.5).contains(factor) else {
                throw Remedy("write a number from 0 to 0.5, such as 0.01 for 1 %")
            }
            all.driftFactor = factor
        },
        Setting("quarantine", flag: \.quarantinesRestartedNodes),
        Setting("timeout") { text, all throws(Remedy) in
            all.connection.timeout = try duration(text, .milliseconds(10) ... .seconds(3600), "10ms to 1h")
        },
        Setting("attempt-timeout") { text, all throws(Remedy) in
            all.attemptTimeout = try duration(text, .milliseconds(1) ... .seconds(3600), "1ms to 1h")
        },
        Setting("waiting") { text, all throws(Remedy) in
            all.waiting = try duration(text, .zero ... .seconds(365 * 24 * 3600), "0s to a year")
        },
        Setting("waiting-for-nodes") { text, all throws(Remedy) in
            all.waitingForNodes = try duration(text, .zero ... .seconds(365 * 24 * 3600), "0s to a year")
        },
        Setting("wait-for-release", flag: \.waitsForRelease),
        Setting("wait-through-shutdown", flag: \.waitsThroughShutdown),
        Setting("fencing", flag: \.fencing),
        Setting("scripts", flag: \.usesScripts),
        Setting("holder-name", isText: true) { text, all throws(Remedy) in
            if let fault = LockValue.fault(ofName: text) { throw Remedy("it \(fault)") }
            all.holderName = HolderName(text)
        },
        Setting("lanes") { text, all throws(Remedy) in
            guard let lanes = Int(text), (1...64).contains(lanes) else { throw Remedy("write a number from 1 to 64") }
            all.lanes = lanes
        },
    ]

    private init(_ name: String, flag property: any WritableKeyPath<RedlockConfiguration, Bool> & Sendable) {
        self.init(name, isFlag: true) { text, all throws(Remedy) in all[keyPath: property] = try Self.flag(text) }
    }

    private init(
        _ name: String, isText: Bool = false, isFlag: Bool = false,
        read: @escaping @Sendable (String, inout RedlockConfiguration) throws(Remedy) -> Void
    ) {
        self.name = name
        self.isText = isText
        self.isFlag = isFlag
        self.read = { text, configuration throws(Remedy) in
            try read(try Self.plain(text, "it"), &configuration)
        }
    }

    /// A text without what surrounds it by accident. A control character inside is refused: nobody sees it, and it would name other locks.
    private static func plain(_ text: String, _ name: String) throws(Remedy) -> String {
        let text = text.withoutSurroundings
        guard !text.hasControlCharacter else { throw Remedy("\(name) has a control character in it; remove that") }
        return text
    }

    /// The names of the TLS options for all nodes, under `tls`.
    package static let tlsNames = ["ca", "cert", "key", "server-name", "min-version"]

    /// Makes TLS options of what `text` says for their names; nil if it says nothing.
    package static func tlsOptions(_ text: (String) throws -> String?) throws -> NodeEndpoint.TLSOptions? {
        let values = try tlsNames.map { name in try text(name).map { try plain($0, "tls.\(name)") } }
        guard values.contains(where: { $0 != nil }) else { return nil }
        var options = NodeEndpoint.TLSOptions()
        (options.caFile, options.certificateFile, options.keyFile, options.serverName) = (values[0], values[1], values[2], values[3])
        guard let oldest = NodeEndpoint.TLSVersion(rawValue: values[4] ?? "1.2") else {
            throw Remedy("tls.min-version is not a version of TLS that can be asked for; write 1.2 or 1.3")
        }
        options.oldestVersion = oldest
        return options
    }

    /// The URLs in a text that separates them by commas or spaces. Quotes can stand around each, or around all of them.
    package static func urls(in text: String) -> [String] {
        let marks = "\"'“”‘’\u{FEFF}"
        return text.split { $0 == "," || $0.isWhitespace }.compactMap { url in
            guard let first = url.firstIndex(where: { !marks.contains($0) }), let last = url.lastIndex(where: { !marks.contains($0) })
            else {
                return nil
            }
            return String(url[first...last])
        }
    }

    /// A password without the line break that editors and Kubernetes secrets leave at its end, and without a byte-order mark. Everything else
    /// can belong to it, also quotes and spaces.
    package static func password(in text: String) -> String {
        let text = text.first == "\u{FEFF}" ? text.dropFirst() : text[...]
        return String(text.last?.isNewline == true ? text.dropLast() : text)
    }
}

// MARK: - Values

extension Setting {
    private static func flag(_ text: String) throws(Remedy) -> Bool {
        switch text.lowercased() {
        case "true", "yes", "on": return true
        case "false", "no", "off": return false
        default: throw Remedy("write true or false")
        }
    }

    private static func duration(_ text: String, _ range: ClosedRange<Duration>, _ words: String) throws(Remedy) -> Duration {
        let duration = try duration(text)
        guard range.contains(duration) else { throw Remedy("it must be \(words)") }
        return duration
    }

    /// In seconds.
    private static let units: [Substring: Double] = ["ms": 0.001, "s": 1, "m": 60, "h": 3600]

    /// Reads `500ms`, `10s`, `1.5s`, `2m` or `1h`, to the nanosecond.
    package static func duration(_ text: String) throws(Remedy) -> Duration {
        guard let parts = text.wholeMatch(of: /([0-9]+(?:\.[0-9]{1,9})?)(ms|s|m|h)/)?.output, let number = Double(parts.1),
            let unit = units[parts.2]
        else { throw Remedy("write a number and a unit: 500ms, 10s, 1.5s, 2m or 1h") }
        // More is probably a mistake.
        guard number * unit <= 365 * 24 * 3600 else { throw Remedy("a year is the most; write for example 10s or 2m") }
        return .nanoseconds(Int64((number * unit * 1e9).rounded()))
    }
}
