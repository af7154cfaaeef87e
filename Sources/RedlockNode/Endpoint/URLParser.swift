import RedlockCore

/// A part of a URL. The parser works on bytes, because a combining mark after a delimiter would form another Character
/// with it and hide the delimiter.
private typealias Bytes = ArraySlice<UInt8>

extension NodeEndpoint {
    /// The schemes a URL can begin with.
    package enum Scheme: String, Sendable {
        case redis, rediss, valkey, valkeys, unix
        case redisUnix = "redis+unix"
        case sentinel = "redis+sentinel"
        case sentinelTLS = "rediss+sentinel"
        case cluster = "redis+cluster"
        case clusterTLS = "rediss+cluster"

        var isTLS: Bool { [.rediss, .valkeys, .sentinelTLS, .clusterTLS].contains(self) }
        var isSentinel: Bool { self == .sentinel || self == .sentinelTLS }
        var isCluster: Bool { self == .cluster || self == .clusterTLS }
        var isUnixSocket: Bool { self == .redisUnix || self == .unix }
    }

    /// Parses the URL of a node. An ambiguous URL is rejected with an error that says what to write instead.
    package init(_ text: String) throws(NodeEndpointError) {
        let url = text.trimmedSetting
        guard url.utf8.count <= Self.longestURL else { throw .tooLong }
        guard !url.hasControlCharacter, !url.unicodeScalars.contains(where: \.properties.isWhitespace) else { throw .invisible }
        let bytes = Array(url.utf8)
        guard let separator = bytes.firstRange(of: "://".utf8) else { throw .scheme }
        // `lowercased()` would not do, because it maps some non-ASCII letters to ASCII.
        let schemeName = bytes[..<separator.lowerBound].map { $0.isASCIILetter ? $0 | 0x20 : $0 }
        guard let scheme = Scheme(rawValue: String(decoding: schemeName, as: UTF8.self)) else { throw .scheme }
        self = try URLParser(scheme: scheme).endpoint(bytes[separator.upperBound...])
    }
}

/// Parses the part of a node's URL after the `://`.
private struct URLParser {
    private static let defaultSentinelPort = 26379

    let scheme: NodeEndpoint.Scheme

    /// Splits the text at its delimiters, and parses the parts.
    ///
    /// An unescaped `/`, `?`, `#` or `@` in a password would move a delimiter, and put the rest of the password into
    /// the host or the path, which are logged. So an `@` is accepted in one place only, and a `#` nowhere.
    func endpoint(_ text: Bytes) throws(NodeEndpointError) -> NodeEndpoint {
        guard !text.contains(UInt8(ascii: "#")) else { throw .delimiter }
        let authorityEnd = text.firstIndex { $0 == UInt8(ascii: "/") || $0 == UInt8(ascii: "?") } ?? text.endIndex
        let authority = text[..<authorityEnd]
        let pathAndQuery = text[authorityEnd...]
        let (path, query) = pathAndQuery.cut(at: "?")
        let hasSecondScheme = authority.last == UInt8(ascii: ":") && path.starts(with: "//".utf8)
        guard !hasSecondScheme else { throw .severalURLs }
        let (beforeAt, afterAt) = authority.cut(at: "@")
        let hasStrayAt = pathAndQuery.contains(UInt8(ascii: "@")) || afterAt?.contains(UInt8(ascii: "@")) == true
        guard !hasStrayAt else { throw .delimiter }
        let host = afterAt ?? beforeAt

        let parameters = try parameters(query)
        let credentials = afterAt == nil ? nil : try credentials(beforeAt)
        let tls = scheme.isTLS ? try tlsOptions(parameters) : nil
        let address: NodeEndpoint.Address
        let databaseDigits: Bytes?
        var discovery: NodeEndpoint.Discovery?
        if scheme.isSentinel {
            let sentinels = try witnesses(host)
            // The path is `/name` or `/name/db`.
            let (name, database) = path.dropFirst().cut(at: "/")
            guard !name.isEmpty else { throw .sentinelName }
            // Without its `?`, a query would become part of the name, and `sentinel_password` would be logged.
            guard !name.contains(UInt8(ascii: "=")) else { throw .queryInName }
            discovery = .sentinel(sentinels, name: try decode(name), credentials: try sentinelCredentials(parameters))
            address = sentinels[0]
            databaseDigits = database?.isEmpty == true ? nil : database
        } else if scheme.isCluster {
            let members = try witnesses(host)
            guard path.count < 2 || path.dropFirst().decimal == 0 else { throw .clusterDatabase }
            discovery = .cluster(members)
            address = members[0]
            databaseDigits = nil
        } else if scheme.isUnixSocket {
            address = try socketAddress(host: host, path: path)
            databaseDigits = parameters[.db]
        } else {
            address = try hostAddress(host)
            // The path is empty, `/` or `/db`.
            databaseDigits = path.count < 2 ? nil : path.dropFirst()
        }
        let database = try database(databaseDigits)
        var endpoint = try NodeEndpoint(address, database: database, tls: tls)
        endpoint.login = credentials.map { .credentials($0) }
        let delay = try failoverDelay(parameters[.failover])
        if discovery != nil || delay != nil { endpoint.failover = NodeEndpoint.Failover(discovery ?? .address, delay: delay) }
        return endpoint
    }

    /// Decodes the percent escapes in one part of the URL.
    ///
    /// Control characters are rejected: a NUL would truncate a path, and a line break at the end of a password was
    /// copied from a file by mistake.
    private func decode(_ text: Bytes) throws(NodeEndpointError) -> String {
        var decoded: [UInt8] = []
        var rest = text
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                decoded.append(byte)
                continue
            }
            guard let high = rest.popFirst()?.hexValue, let low = rest.popFirst()?.hexValue else { throw .escape }
            decoded.append(high << 4 | low)
        }
        guard let string = String(validating: decoded, as: UTF8.self) else { throw .escape }
        guard !string.hasControlCharacter else { throw .invisible }
        return string
    }

    /// Parses `user:password` or `:password`.
    private func credentials(_ text: Bytes) throws(NodeEndpointError) -> NodeEndpoint.Credentials {
        // Splits at the first colon, because a password may contain colons and a user name may not.
        let (user, password) = text.cut(at: ":")
        // `secret@host` is refused: tools differ on whether it names the user or the password.
        guard let password, !password.isEmpty else { throw .login }
        return NodeEndpoint.Credentials(user: user.isEmpty ? nil : try decode(user), password: try decode(password))
    }

    // MARK: Address

    /// Parses `host`, `host:port`, `[ipv6]` or `[ipv6]:port`.
    private func hostAddress(_ text: Bytes) throws(NodeEndpointError) -> NodeEndpoint.Address {
        guard !text.contains(UInt8(ascii: ",")) else { throw .severalHosts }
        if text.first == UInt8(ascii: "[") {
            let (bracketed, after) = text.dropFirst().cut(at: "]")
            guard let after, after.isEmpty || after.first == UInt8(ascii: ":") else { throw .host }
            let literal = try decode(bracketed)
            guard HostSyntax.ipv6(literal) != nil else { throw .host }
            return .host(literal, port: try port(after.isEmpty ? nil : after.dropFirst()))
        }
        let (host, port) = text.cut(at: ":")
        guard port?.contains(UInt8(ascii: ":")) != true else { throw .host }
        let name = try decode(host)
        // Rejects likely typos: getaddrinfo takes `10.1` and `0x7f.1` for addresses, and `10.0.0.256` for a name.
        guard HostSyntax.isName(name), !HostSyntax.endsInNumber(name.lowercased()) || HostSyntax.isIPv4(name) else { throw .host }
        return .host(name, port: try self.port(port))
    }

    private func port(_ digits: Bytes?) throws(NodeEndpointError) -> Int {
        guard let digits else { return scheme.isSentinel ? Self.defaultSentinelPort : NodeEndpoint.defaultPort }
        guard let port = digits.decimal else { throw .port }
        return port
    }

    private func database(_ digits: Bytes?) throws(NodeEndpointError) -> Int {
        guard let digits else { return 0 }
        guard let number = digits.decimal else { throw .database }
        return number
    }

    /// Parses the path of a Unix socket. The URL must have no host.
    private func socketAddress(host: Bytes, path: Bytes) throws(NodeEndpointError) -> NodeEndpoint.Address {
        guard host.isEmpty else { throw .path }
        return .unixSocket(path: try decode(path))
    }

    // MARK: Failover

    /// Parses the comma-separated hosts of Sentinels or Cluster nodes. The result is never empty.
    private func witnesses(_ text: Bytes) throws(NodeEndpointError) -> [NodeEndpoint.Address] {
        let hosts = text.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false)
        guard hosts.count <= NodeEndpoint.Failover.mostWitnesses else { throw .tooManyHosts }
        var addresses: [NodeEndpoint.Address] = []
        var identities: Set<[UInt8]> = []
        for host in hosts {
            let endpoint = try NodeEndpoint(try hostAddress(host))
            guard identities.insert(endpoint.identity).inserted else { throw .repeatedHost }
            addresses.append(endpoint.address)
        }
        return addresses
    }

    private func sentinelCredentials(_ parameters: [Parameter: Bytes]) throws(NodeEndpointError) -> NodeEndpoint.Credentials? {
        guard let password = parameters[.sentinelPassword] else {
            guard parameters[.sentinelUser] == nil else { throw .sentinelLogin }
            return nil
        }
        let user = try parameters[.sentinelUser].map { text throws(NodeEndpointError) in try decode(text) }
        return NodeEndpoint.Credentials(user: user, password: try decode(password))
    }

    /// Parses a whole number with a unit, such as `20s`.
    private func failoverDelay(_ text: Bytes?) throws(NodeEndpointError) -> Nanoseconds? {
        guard let text else { return nil }
        let digits = text.prefix(while: \.isASCIIDigit)
        let units: [String: Nanoseconds] = ["ms": .milliseconds(1), "s": .seconds(1), "m": .seconds(60), "h": .seconds(3600)]
        guard let number = digits.decimal, let unit = units[String(decoding: text[digits.endIndex...], as: UTF8.self)] else {
            throw .failoverDelay
        }
        let delay = unit * Int64(number)
        guard delay <= NodeEndpoint.Failover.longestDelay else { throw .failoverDelay }
        return delay
    }

    // MARK: Query

    /// The supported query parameters. Their names are case-sensitive and cannot be percent-encoded.
    private enum Parameter: String {
        case ca, cert, key, servername, tls, db, failover
        case sentinelUser = "sentinel_username"
        case sentinelPassword = "sentinel_password"
    }

    /// Splits the query into its parameters, whose values stay percent-encoded. Rejects parameters that are unknown,
    /// repeated, or do not apply to the scheme.
    private func parameters(_ query: Bytes?) throws(NodeEndpointError) -> [Parameter: Bytes] {
        var parameters: [Parameter: Bytes] = [:]
        for pair in query?.split(separator: UInt8(ascii: "&"), omittingEmptySubsequences: false) ?? [] {
            let (name, value) = pair.cut(at: "=")
            guard let value, !value.isEmpty, let parameter = Parameter(rawValue: String(decoding: name, as: UTF8.self)) else {
                throw .query
            }
            switch parameter {
            case .db: guard scheme.isUnixSocket else { throw .database }
            case .sentinelUser, .sentinelPassword: guard scheme.isSentinel else { throw .sentinelLogin }
            case .ca, .cert, .key, .servername, .tls: guard scheme.isTLS else { throw .query }
            case .failover: break
            }
            guard parameters[parameter] == nil else { throw .query }
            parameters[parameter] = value
        }
        return parameters
    }

    /// Decodes the TLS parameters. The initializer of `NodeEndpoint` checks that they are consistent.
    private func tlsOptions(_ parameters: [Parameter: Bytes]) throws(NodeEndpointError) -> NodeEndpoint.TLSOptions {
        func value(_ parameter: Parameter) throws(NodeEndpointError) -> String? {
            guard let text = parameters[parameter] else { return nil }
            return try decode(text)
        }
        var options = NodeEndpoint.TLSOptions()
        options.caFile = try value(.ca)
        options.certificateFile = try value(.cert)
        options.keyFile = try value(.key)
        options.serverName = try value(.servername)
        guard let oldest = NodeEndpoint.TLSVersion(rawValue: try value(.tls) ?? "1.2") else { throw .tlsVersion }
        options.oldestVersion = oldest
        return options
    }
}

extension Bytes {
    /// Splits the bytes at the first `delimiter`. If there is none, `before` has all bytes and `after` is nil.
    fileprivate func cut(at delimiter: Unicode.Scalar) -> (before: Self, after: Self?) {
        guard let index = firstIndex(of: UInt8(ascii: delimiter)) else { return (self, nil) }
        return (self[..<index], self[(index + 1)...])
    }

    /// The bytes as an unsigned decimal number; nil if they are anything else, or if the number overflows.
    fileprivate var decimal: Int? { allSatisfy(\.isASCIIDigit) ? Int(String(decoding: self, as: UTF8.self)) : nil }
}
