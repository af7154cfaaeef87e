import RedlockCore

extension NodeEndpoint {
    /// The schemes a URL can begin with.
    package enum Scheme: String, Sendable {
        case redis, rediss, valkey, valkeys, unix
        case redisUnix = "redis+unix"
        case sentinel = "redis+sentinel"
        case sentinelTLS = "rediss+sentinel"
        case cluster = "redis+cluster"
        case clusterTLS = "rediss+cluster"
        // Lettuce's spellings. Its `redis+tls` is missing, because that means STARTTLS there and TLS elsewhere.
        case lettuceTLS = "redis+ssl"
        case lettuceSentinel = "redis-sentinel"
        case lettuceSentinelTLS = "rediss-sentinel"
        case lettuceSocket = "redis-socket"
        case lettucePlusSocket = "redis+socket"

        var isTLS: Bool { [.rediss, .valkeys, .sentinelTLS, .clusterTLS, .lettuceTLS, .lettuceSentinelTLS].contains(self) }
        var isSentinel: Bool { self == .sentinel || self == .sentinelTLS || isLettuceSentinel }
        /// Whether the URL names the primary in its query, and has only the database in its path.
        var isLettuceSentinel: Bool { self == .lettuceSentinel || self == .lettuceSentinelTLS }
        var isCluster: Bool { self == .cluster || self == .clusterTLS }
        var isUnixSocket: Bool { [.redisUnix, .unix, .lettuceSocket, .lettucePlusSocket].contains(self) }
    }

    /// Parses the URL of a node. An ambiguous URL is rejected with an error that says what to write instead.
    package init(_ text: String) throws(NodeEndpointError) {
        let url = text.trimmedSetting
        guard url.utf8.count <= Self.longestURL else { throw .tooLong }
        do {
            self = try Self.parse(url)
        } catch {
            let isList = url.contains(/,\s*[a-z+-]+:\/\//)
            throw ForeignURL.error(for: url) ?? (isList ? .list : error)
        }
    }

    private static func parse(_ url: String) throws(NodeEndpointError) -> NodeEndpoint {
        guard !url.hasPrefix("redis-cli ") && url != "redis-cli" else { throw .commandLine }
        guard url.contains("://") || !url.contains(",") || !url.contains("=") else { throw .connectionString }
        guard !url.hasControlCharacter, !url.unicodeScalars.contains(where: \.properties.isWhitespace) else { throw .invisible }
        let bytes = Array(url.utf8)
        guard let separator = bytes.firstRange(of: "://".utf8) else { throw .scheme }
        // `lowercased()` would not do, because it maps some non-ASCII letters to ASCII.
        let schemeName = bytes[..<separator.lowerBound].map { $0.isASCIILetter ? $0 | 0x20 : $0 }
        guard let scheme = Scheme(rawValue: String(decoding: schemeName, as: UTF8.self)) else { throw .scheme }
        return try URLParser(scheme: scheme).endpoint(bytes[separator.upperBound...])
    }
}

/// Parses the part of a node's URL after the `://`.
private struct URLParser {
    private static let defaultSentinelPort = 26379

    let scheme: NodeEndpoint.Scheme

    /// Splits the text at its delimiters, and parses the parts.
    ///
    /// An unescaped `/`, `?`, `#` or `@` in a password would move a delimiter, and put the rest of the password into
    /// the host or the path, which are logged. So an `@` is accepted in one place only, and a `#` only in a final
    /// `#insecure`.
    func endpoint(_ url: URLBytes) throws(NodeEndpointError) -> NodeEndpoint {
        let (text, fragment) = url.cut(at: "#")
        guard fragment?.elementsEqual("insecure".utf8) != false else { throw .delimiter }
        let authorityEnd = text.firstIndex { $0 == UInt8(ascii: "/") || $0 == UInt8(ascii: "?") } ?? text.endIndex
        let authority = text[..<authorityEnd]
        let pathAndQuery = text[authorityEnd...]
        let (path, queryText) = pathAndQuery.cut(at: "?")
        let hasSecondScheme = authority.last == UInt8(ascii: ":") && path.starts(with: "//".utf8)
        guard !hasSecondScheme else { throw .severalURLs }
        let (beforeAt, afterAt) = authority.cut(at: "@")
        let hasStrayAt = pathAndQuery.contains(UInt8(ascii: "@")) || afterAt?.contains(UInt8(ascii: "@")) == true
        guard !hasStrayAt else { throw .delimiter }

        // The hosts come before the query, whose errors quote a name. Without a valid host, that may be a password.
        let addresses = try addresses(host: afterAt ?? beforeAt, path: path)
        let query = try URLQuery(queryText, isInsecure: fragment != nil)
        let credentials = try credentials(afterAt == nil ? [] : beforeAt, query)
        let discovery = try discovery(addresses, path: path, query)
        var endpoint = try NodeEndpoint(addresses[0], database: database(path: path, query), tls: query.tlsOptions(for: scheme))
        endpoint.login = credentials.map { .credentials($0) }
        endpoint.acceptedWarnings = try AcceptableWarning.all(in: query[.accept])
        endpoint.isThrowaway = try query.isOn(.throwaway)
        let delay = try failoverDelay(query[.failover])
        if discovery != nil || delay != nil { endpoint.failover = NodeEndpoint.Failover(discovery ?? .address, delay: delay) }
        let voterCount = try voterCount(query[.voters])
        endpoint.failover?.voterCount = voterCount
        return endpoint
    }

    /// The value of an option that can be given both in the query and before it. The two must agree.
    private func agreed<Value: Equatable>(
        _ early: Value?, _ inQuery: Value?, on option: URLQuery.Option
    ) throws(NodeEndpointError) -> Value? {
        if let early, let inQuery, early != inQuery { throw .contradiction(option.rawValue) }
        return early ?? inQuery
    }

    /// Combines `user:password` or `:password` before the `@` with the login in the query; nil if there is no login.
    private func credentials(_ text: URLBytes, _ query: URLQuery) throws(NodeEndpointError) -> NodeEndpoint.Credentials? {
        func decodedIfPresent(_ part: URLBytes?) throws(NodeEndpointError) -> String? {
            guard let part, !part.isEmpty else { return nil }
            return try part.percentDecoded()
        }
        // Splits at the first colon, because a password may contain colons and a user name may not.
        let (userText, passwordText) = text.cut(at: ":")
        let user = try agreed(decodedIfPresent(userText), query[.user], on: .user)
        if let password = try agreed(decodedIfPresent(passwordText), query[.password], on: .password) {
            return NodeEndpoint.Credentials(user: user, password: password)
        }
        // A template gives `:@` or `default:@` for a server without a password. `secret@host` is refused, because
        // clients differ on whether it names the user or the password.
        guard user == nil || (user == "default" && passwordText != nil) else { throw .login }
        return nil
    }

    // MARK: Database

    private func database(path: URLBytes, _ query: URLQuery) throws(NodeEndpointError) -> Int {
        let invalid: NodeEndpointError = scheme.isCluster ? .clusterDatabase : .database
        func number(_ digits: (some Collection<UInt8>)?) throws(NodeEndpointError) -> Int? {
            guard let digits, !digits.isEmpty else { return nil }
            guard let number = digits.decimal, number == 0 || !scheme.isCluster else { throw invalid }
            return number
        }
        return try agreed(number(databaseDigits(in: path)), number(query[.database]?.utf8), on: .database) ?? 0
    }

    /// The part of the path that names the database: `/db`, or `/name/db` after Sentinels.
    private func databaseDigits(in path: URLBytes) -> URLBytes? {
        if scheme.isUnixSocket { return nil }
        return scheme.isSentinel && !scheme.isLettuceSentinel ? path.dropFirst().cut(at: "/").after : path.dropFirst()
    }

    // MARK: Address

    /// The server's address, or those of the witnesses. The result is never empty.
    private func addresses(host: URLBytes, path: URLBytes) throws(NodeEndpointError) -> [NodeEndpoint.Address] {
        if scheme.isSentinel || scheme.isCluster { return try witnesses(host) }
        return [try scheme.isUnixSocket ? socketAddress(host: host, path: path) : hostAddress(host)]
    }

    /// Parses `host`, `host:port`, `[ipv6]` or `[ipv6]:port`.
    private func hostAddress(_ text: URLBytes) throws(NodeEndpointError) -> NodeEndpoint.Address {
        guard !text.contains(UInt8(ascii: ",")) else { throw .severalHosts }
        if text.first == UInt8(ascii: "[") {
            let (bracketed, after) = text.dropFirst().cut(at: "]")
            guard let after, after.isEmpty || after.first == UInt8(ascii: ":") else { throw .host }
            let literal = try bracketed.percentDecoded()
            guard HostSyntax.ipv6(literal) != nil else { throw .host }
            return .host(literal, port: try port(after.isEmpty ? nil : after.dropFirst()))
        }
        let (host, port) = text.cut(at: ":")
        guard port?.contains(UInt8(ascii: ":")) != true else { throw .host }
        let name = try host.percentDecoded()
        // Rejects likely typos: getaddrinfo takes `10.1` and `0x7f.1` for addresses, and `10.0.0.256` for a name.
        guard HostSyntax.isName(name), !HostSyntax.endsInNumber(name.lowercased()) || HostSyntax.isIPv4(name) else { throw .host }
        return .host(name, port: try self.port(port))
    }

    private func port(_ digits: URLBytes?) throws(NodeEndpointError) -> Int {
        guard let digits else { return scheme.isSentinel ? Self.defaultSentinelPort : NodeEndpoint.defaultPort }
        guard let port = digits.decimal else { throw .port }
        return port
    }

    /// Parses the path of a Unix socket. The URL must have no host.
    private func socketAddress(host: URLBytes, path: URLBytes) throws(NodeEndpointError) -> NodeEndpoint.Address {
        guard host.isEmpty else { throw .path }
        return .unixSocket(path: try path.percentDecoded())
    }

    // MARK: Failover

    /// Parses the comma-separated hosts of the witnesses. The result is never empty.
    private func witnesses(_ text: URLBytes) throws(NodeEndpointError) -> [NodeEndpoint.Address] {
        let hosts = text.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false)
        var addresses: [NodeEndpoint.Address] = []
        for host in hosts { addresses.append(try hostAddress(host)) }
        return try NodeEndpoint.Failover.validated(witnesses: addresses)
    }

    /// How to find the primary through `hosts`; nil if the scheme names the server itself.
    private func discovery(
        _ hosts: [NodeEndpoint.Address], path: URLBytes, _ query: URLQuery
    ) throws(NodeEndpointError) -> NodeEndpoint.Discovery? {
        if scheme.isSentinel {
            let name = try primaryName(path: path, query)
            let login = try sentinelCredentials(query).map(NodeEndpoint.Login.credentials)
            return .sentinel(hosts, name: name, access: NodeEndpoint.SentinelAccess(login: login, tls: try query.sentinelTLS()))
        }
        guard !query.mentionsSentinels else { throw .foreignSentinel(usesTLS: scheme.isTLS) }
        return scheme.isCluster ? .cluster(hosts) : nil
    }

    /// The name under which the Sentinels monitor the primary.
    private func primaryName(path: URLBytes, _ query: URLQuery) throws(NodeEndpointError) -> String {
        let text = scheme.isLettuceSentinel ? [] : path.dropFirst().cut(at: "/").before
        // Without its `?`, a query would become part of the name, and `sentinel_password` would be logged.
        guard !text.contains(UInt8(ascii: "=")) else { throw .queryInName }
        let inPath = text.isEmpty ? nil : try text.percentDecoded()
        guard let name = try agreed(inPath, query[.sentinelName], on: .sentinelName) else { throw .sentinelName }
        guard query[.sentinelName]?.contains("=") != true else { throw .query }
        return name
    }

    private func sentinelCredentials(_ query: URLQuery) throws(NodeEndpointError) -> NodeEndpoint.Credentials? {
        guard let password = query[.sentinelPassword] else {
            guard query[.sentinelUser] == nil else { throw .sentinelLogin }
            return nil
        }
        return NodeEndpoint.Credentials(user: query[.sentinelUser], password: password)
    }

    private func voterCount(_ text: String?) throws(NodeEndpointError) -> Int? {
        guard let text else { return nil }
        guard scheme.isCluster else { throw .votersWithoutCluster }
        guard let count = text.utf8.decimal, ClusterVoter.all(count: count) != nil else { throw .voterCount }
        return count
    }

    private func failoverDelay(_ text: String?) throws(NodeEndpointError) -> Nanoseconds? {
        guard let text else { return nil }
        guard let delay = TimeText.span(in: text), delay <= NodeEndpoint.Failover.longestDelay else { throw .failoverDelay }
        return delay
    }
}
