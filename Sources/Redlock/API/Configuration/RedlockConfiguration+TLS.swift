public import NIOSSL
import RedlockNode

extension RedlockConfiguration {
    /// The TLS settings for the connection to a node. The client always uses TLS 1.2 or newer.
    public struct TLS: Sendable {
        let options: NodeEndpoint.TLSOptions

        /// Creates TLS settings with certificates from PEM files.
        ///
        /// The client reloads the files when they change, and keeps the previous certificates while a file is missing.
        ///
        /// - Parameters:
        ///   - authorities: The path of the CA certificates that may have signed the server's certificate; nil for the
        ///     system's.
        ///   - identity: The paths of the client's certificate and private key, if the server requires one.
        ///   - serverName: The name that the server's certificate must have; nil for the node's host.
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

        /// Creates TLS settings from a NIOSSL configuration, for everything that PEM files cannot express.
        ///
        /// > Warning: NIOSSL calls `sslContextCallback`, the PSK callbacks and a custom private key on the client's
        /// > event loop. They must not block, because no lease is extended meanwhile. `keyLogCallback` runs on another
        /// > thread, and may block.
        ///
        /// - Parameters:
        ///   - configuration: A client configuration, such as `TLSConfiguration.makeClientConfiguration()`.
        ///   - serverName: The name that the server's certificate must have; nil for the node's host.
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
