public import NIOSSL
import RedlockNode

extension RedlockConfiguration {
    /// The TLS settings for the connection to a node. The client always uses TLS 1.2 or newer.
    public struct TLS: Sendable {
        let options: NodeEndpoint.TLSOptions

        /// Creates TLS settings with certificates from PEM files.
        ///
        /// The client reloads the files when they change. While a file is missing, the client keeps using the previous
        /// certificates.
        ///
        /// - Parameters:
        ///   - authorities: The path of the CA certificates used to verify the server, or nil for the system's trust
        ///     store.
        ///   - identity: The paths of the client certificate and private key, if the server requires mutual TLS.
        ///   - serverName: The name to verify in the server's certificate, or nil for the node's hostname.
        public static func files(
            authorities: String? = nil, identity: (certificate: String, key: String)? = nil, serverName: String? = nil
        ) -> TLS {
            var options = NodeEndpoint.TLSOptions()
            options.caFile = authorities
            options.certificateFile = identity?.certificate
            options.keyFile = identity?.key
            options.serverName = serverName
            return TLS(options: options)
        }

        /// Creates TLS settings from a NIOSSL configuration. Use this method if PEM files aren't enough.
        ///
        /// > Warning: `sslContextCallback`, the PSK callbacks and custom private keys must not block. NIOSSL calls them
        /// > on the client's event loop, and no lease is renewed while that loop is blocked. `keyLogCallback` runs on
        /// > another thread, and may block.
        ///
        /// - Parameters:
        ///   - configuration: A client configuration, such as `TLSConfiguration.makeClientConfiguration()`.
        ///   - serverName: The name to verify in the server's certificate, or nil for the node's hostname.
        public static func configuration(_ configuration: TLSConfiguration, serverName: String? = nil) -> TLS {
            var options = NodeEndpoint.TLSOptions()
            options.base = configuration
            options.base?.keyLogCallback = configuration.keyLogCallback.map(offEventLoop)
            options.serverName = serverName
            return TLS(options: options)
        }

        /// Wraps a key log callback so that it runs outside the event loop, because such a callback usually writes to a
        /// file.
        private static func offEventLoop(_ callback: @escaping NIOSSLKeyLogCallback) -> NIOSSLKeyLogCallback {
            let callback = UserObject(callback)
            let queue = SerialUserQueue()
            return { line in queue.run { callback.value(line) } }
        }
    }
}
