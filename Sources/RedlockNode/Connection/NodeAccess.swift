import NIOCore
import RedlockCore

/// All that it takes to connect to a node's servers: address, credentials, TLS, timeouts and the event loop.
struct NodeAccess {
    let endpoint: NodeEndpoint
    let options: NodeClientOptions
    let eventLoop: any EventLoop
    let environment: ClientEnvironment
    let lateness: LatenessMonitor
    private(set) var credentialsProvider: CredentialsProvider?
    /// The provider of the Sentinels' login. All lookups borrow it, so that its calls and credentials outlast each one.
    private let sentinelProvider: CredentialsProvider?
    private var isProviderBorrowed = false
    private let tlsContexts: TLSContexts

    /// Reads the endpoint's certificate files, so do not call this initializer on an event loop.
    ///
    /// - Throws: if such a file cannot be used.
    init(
        _ endpoint: NodeEndpoint, options: NodeClientOptions, on eventLoop: any EventLoop, in environment: ClientEnvironment,
        lateness: LatenessMonitor
    ) throws(NodeFault) {
        let tls = try TLSContexts(of: endpoint)
        self.init(endpoint, options: options, on: eventLoop, in: environment, lateness: lateness, tls: tls)
    }

    private init(
        _ endpoint: NodeEndpoint, options: NodeClientOptions, on eventLoop: any EventLoop, in environment: ClientEnvironment,
        lateness: LatenessMonitor, tls: TLSContexts
    ) {
        self.endpoint = endpoint
        self.options = options
        self.eventLoop = eventLoop
        self.environment = environment
        self.lateness = lateness
        tlsContexts = tls
        func provider(for login: NodeEndpoint.Login?) -> CredentialsProvider? {
            guard case .provider(let provide)? = login else { return nil }
            return CredentialsProvider(provide, on: eventLoop, runUserCode: environment.runUserCode)
        }
        credentialsProvider = provider(for: endpoint.login)
        sentinelProvider = provider(for: endpoint.sentinelAccess?.login)
    }

    /// The credentials providers that end with this access's link.
    var ownProviders: [CredentialsProvider] { isProviderBorrowed ? [] : [credentialsProvider, sentinelProvider].compactMap(\.self) }

    /// How long a connection waits for its provider. A lookup has one timeout for everything, and must keep time to try
    /// the last credentials before the previous lookup expires.
    var credentialsTimeout: Nanoseconds {
        guard isProviderBorrowed, credentialsProvider?.latest != nil else { return options.connectTimeout }
        let timing = FailoverTiming(delay: .zero, longestLock: options.longestLock, drift: options.drift)
        return min(options.connectTimeout / 2, timing.refreshAge)
    }

    /// The TLS context for a new connection; nil without TLS.
    var tlsContext: TLSContext? { tlsContexts.servers }

    /// The credentials for a new connection.
    var credentials: NodeEndpoint.Credentials? { credentialsProvider?.latest ?? endpoint.credentials }

    /// The access for a second link to the same node. That link asks the user for credentials by itself.
    func forSecondLink() -> NodeAccess {
        NodeAccess(endpoint, options: options, on: eventLoop, in: environment, lateness: lateness, tls: tlsContexts)
    }

    /// The access for one question of a lookup.
    ///
    /// - Parameter asWitness: whether `address` is a witness, rather than the presumed primary.
    func forQuery(at address: NodeEndpoint.Address, asWitness: Bool) -> NodeAccess {
        var server = endpoint.server(at: address, asWitness: asWitness)
        let isSentinel = asWitness && endpoint.sentinelAccess != nil
        // The servers' provider has just been asked, and is not asked again.
        if !isSentinel { server.login = credentials.map { .credentials($0) } }
        var options = options
        options.clientName = "redlock-lookup"
        let tls = TLSContexts(servers: asWitness ? tlsContexts.witnesses : tlsContext)
        var access = NodeAccess(server, options: options, on: eventLoop, in: environment, lateness: lateness, tls: tls)
        if isSentinel {
            access.credentialsProvider = sentinelProvider
            access.isProviderBorrowed = true
        }
        return access
    }
}
