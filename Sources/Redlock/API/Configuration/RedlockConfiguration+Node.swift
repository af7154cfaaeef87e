package import RedlockNode

extension RedlockConfiguration {
    /// One Redis or Valkey server, or one primary that fails over: its address, and how to log in.
    ///
    /// ```swift
    /// configuration.nodes = ["lock1.internal", "lock2.internal", "lock3.internal"].map { host in
    ///     .init(host: host, authentication: .password(password, username: "locks"), tls: .files(authorities: "/etc/redlock/ca.pem"))
    /// }
    /// ```
    ///
    /// A string literal with a URL can be used wherever a node is expected. Creating a node never throws:
    /// `Redlock.init` reports an invalid address or URL.
    public struct Node: Sendable {
        /// The parsed address and login, or the reason why they are invalid, which `Redlock.init` reports.
        package var endpoint: Result<NodeEndpoint, NodeEndpointError>

        /// Creates a node from a URL.
        ///
        /// <doc:YourRedis> says which kind of URL is safe for a deployment, and <doc:ChoosingSettings#URLs> lists all forms
        /// and parameters.
        ///
        /// - Parameter url: A URL such as `redis://host:6379`, `rediss://host?failover=20s`,
        ///   `redis+sentinel://s1,s2,s3/name` or `redis+cluster://n1,n2,n3`.
        public init(url: String) {
            endpoint = Result { () throws(NodeEndpointError) in try NodeEndpoint(url) }
        }

        /// Creates a node that listens on a TCP port.
        ///
        /// - Parameters:
        ///   - host: A host name, or an IP address without brackets.
        ///   - port: The port; 6379 by default.
        ///   - database: The number of the database; 0 by default.
        ///   - authentication: How to log in; nil if the server requires no login.
        ///   - tls: How to encrypt the connection; nil for no encryption.
        public init(host: String, port: Int = 6379, database: Int = 0, authentication: Authentication? = nil, tls: TLS? = nil) {
            self.init(.host(host, port: port), database, authentication, tls)
        }

        /// Creates a node that listens on a Unix domain socket.
        ///
        /// - Parameters:
        ///   - unixDomainSocketPath: The absolute path of the socket.
        ///   - database: The number of the database; 0 by default.
        ///   - authentication: How to log in; nil if the server requires no login.
        public init(unixDomainSocketPath: String, database: Int = 0, authentication: Authentication? = nil) {
            self.init(.unixSocket(path: unixDomainSocketPath), database, authentication, nil)
        }

        /// Creates a node for the primary that Sentinels monitor.
        ///
        /// - Parameters:
        ///   - sentinels: The same 3 to 16 Sentinels in all clients, each under a name or an address of its own.
        ///   - primaryName: The name under which they monitor the primary.
        ///   - database: The number of the database; 0 by default.
        ///   - authentication: How to log in to the servers; nil if they require no login.
        ///   - tls: How to encrypt the connections to the servers; nil for no encryption.
        ///   - sentinelAuthentication: How to log in to the Sentinels; nil if they require no login.
        ///   - sentinelTLS: How to encrypt the connections to the Sentinels; nil for the same as `tls`. Files that
        ///     ``TLS/files(authorities:identity:serverName:)`` does not name here are those of `tls`. If only the servers
        ///     use TLS, create the node from a URL with `sentinel_tls=false`.
        public init(
            sentinels: [(host: String, port: Int)], primaryName: String, database: Int = 0, authentication: Authentication? = nil,
            tls: TLS? = nil, sentinelAuthentication: Authentication? = nil, sentinelTLS: TLS? = nil
        ) {
            let hosts = sentinels.map { NodeEndpoint.Address.host($0.host, port: $0.port) }
            let access = NodeEndpoint.SentinelAccess(
                login: sentinelAuthentication?.login, tls: sentinelTLS.map { .own($0.options) } ?? .asServers)
            endpoint = Result { () throws(NodeEndpointError) in
                try NodeEndpoint(sentinels: hosts, name: primaryName, database: database, tls: tls?.options, access: access)
            }
            self.authentication = authentication
        }

        private init(_ address: NodeEndpoint.Address, _ database: Int, _ authentication: Authentication?, _ tls: TLS?) {
            endpoint = Result { () throws(NodeEndpointError) in try NodeEndpoint(address, database: database, tls: tls?.options) }
            self.authentication = authentication
        }

        package init(_ endpoint: NodeEndpoint) { self.endpoint = .success(endpoint) }

        /// How to log in to this node; nil if the server requires no login. Setting it replaces the login from the URL.
        public var authentication: Authentication? {
            get { (try? endpoint.get())?.login.map(Authentication.init) }
            set {
                endpoint = endpoint.map { endpoint in
                    var endpoint = endpoint
                    endpoint.login = newValue?.login
                    return endpoint
                }
            }
        }

        /// How to log in to this node's Sentinels; nil if they require no login. Setting it replaces the login from the
        /// URL, and has no effect on a node without Sentinels.
        ///
        /// The client connects to each Sentinel every few seconds, and calls a provider each time. So a provider should
        /// cache its answer.
        public var sentinelAuthentication: Authentication? {
            get { (try? endpoint.get())?.sentinelAccess?.login.map(Authentication.init) }
            set {
                endpoint = endpoint.map { endpoint in
                    var endpoint = endpoint
                    endpoint.sentinelAccess?.login = newValue?.login
                    return endpoint
                }
            }
        }
    }
}

extension RedlockConfiguration.Node: ExpressibleByStringInterpolation, CustomStringConvertible {
    /// Creates a node from a string literal with a URL, as ``init(url:)`` does.
    public init(stringLiteral url: String) { self.init(url: url) }

    /// The node's URL without login and query, which is safe to log. For an invalid node, the reason why it is invalid.
    public var description: String {
        switch endpoint {
        case .success(let endpoint): endpoint.description
        case .failure(let error): "\(error)"
        }
    }
}
