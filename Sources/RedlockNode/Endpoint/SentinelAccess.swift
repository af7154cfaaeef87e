extension NodeEndpoint {
    /// The login and the TLS settings of a node's Sentinels, which are configured apart from its servers.
    package struct SentinelAccess: Sendable {
        /// Nil to connect without authentication. The servers' login is never sent to a Sentinel.
        package var login: Login?
        package var tls: SentinelTLS

        package init(login: Login? = nil, tls: SentinelTLS = .asServers) {
            self.login = login
            self.tls = tls
        }
    }

    /// Whether and how the connections to a node's Sentinels are encrypted.
    package enum SentinelTLS: Sendable {
        /// The Sentinels use TLS if the servers do, with all of the servers' options.
        case asServers
        case off
        /// The Sentinels use TLS with these options. Missing files are the servers', because one authority usually signs
        /// all certificates. The server name and a weakened verification are not, because they describe one certificate.
        case own(TLSOptions)

        /// The options for a connection to a Sentinel; nil without TLS.
        func options(beside servers: TLSOptions?) -> TLSOptions? {
            switch self {
            case .asServers: return servers
            case .off: return nil
            case .own(let own):
                // The servers' files would replace the certificates in a NIOSSL configuration.
                guard var shared = servers, own.base == nil else { return own }
                shared.serverName = nil
                return own.completed(by: shared)
            }
        }
    }

    /// How to connect to the node's Sentinels; nil if it has none, and setting it has no effect then.
    package var sentinelAccess: SentinelAccess? {
        get { if case .sentinel(_, _, let access)? = failover?.discovery { access } else { nil } }
        set {
            guard case .sentinel(let hosts, let name, _)? = failover?.discovery else { return }
            failover?.discovery = .sentinel(hosts, name: name, access: newValue ?? SentinelAccess())
        }
    }

    /// Returns this endpoint with the missing settings of its Sentinels filled in from those that apply to all nodes,
    /// as `completed(login:tls:)` does for its servers. An endpoint without Sentinels is unchanged.
    package func completingSentinels(login: Login?, tls common: TLSOptions?) throws(NodeEndpointError) -> NodeEndpoint {
        guard var access = sentinelAccess else { return self }
        access.login = access.login ?? login
        if let common {
            switch access.tls {
            case .asServers: access.tls = .own(try common.validated())
            case .own(let own): access.tls = .own(try own.completed(by: common).validated())
            case .off: throw .sentinelsWithoutTLS
            }
        }
        var endpoint = self
        endpoint.sentinelAccess = access
        return endpoint
    }

    /// One of the servers behind this node, as an endpoint that does not fail over, with the login and the TLS options
    /// that apply to it.
    ///
    /// - Parameter asWitness: whether `address` is a witness, rather than the presumed primary.
    package func server(at address: Address, asWitness: Bool) -> NodeEndpoint {
        var server = self
        server.address = address
        server.failover = nil
        server.spellingInGroup = spelling
        // Every address of a plain node must have a certificate for the name in the URL.
        if failover == nil { server.tls?.serverName = tlsServerName }
        if asWitness, let sentinelAccess {
            server.login = sentinelAccess.login
            server.tls = sentinelAccess.tls.options(beside: tls)
            server.spellingInGroup = spelling.ofSentinels
        }
        return server
    }

    /// The witnesses, each as an endpoint of its own.
    package var witnessEndpoints: [NodeEndpoint] { (failover?.witnesses ?? []).map { server(at: $0, asWitness: true) } }
}
