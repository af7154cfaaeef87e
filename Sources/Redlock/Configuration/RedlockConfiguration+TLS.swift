public import NIOSSL
import RedlockNode

extension RedlockConfiguration {
    /// How the connection to a node is encrypted. Always with TLS 1.2 or newer.
    public struct TLS: Sendable {
        let options: NodeEndpoint.TLSOptions

        /// TLS with certificates from PEM files. The client reads them again when they change, and keeps the old ones while a file is missing.
        ///
        /// - Parameters:
        ///   - authorities: the authorities that may have signed the server's certificate; nil for those of the system.
        ///   - identity: the client's own certificate and its key, if the server asks for one.
        ///   - serverName: the name in the server's certificate; nil for the host.
        public static func files(
            authorities: String? = nil, identity: (certificate: String, key: String)? = nil, serverName: String? = nil
        ) -> TLS {
            var options = NodeEndpoint.TLSOptions()
            options.caFile = authorities
            (options.certificateFile, options.keyFile) = (identity?.certificate, identity?.key)
            options.serverName = serverName
            return TLS(options: options)
        }

        /// TLS as NIOSSL has it, for everything that the files cannot say.
        ///
        /// > Warning: NIOSSL calls `sslContextCallback`, the PSK callbacks and a custom private key on the client's event loop. They must not
        /// > block, because no lease is extended meanwhile. `keyLogCallback` runs on another thread, and may block.
        ///
        /// - Parameters:
        ///   - configuration: for example `TLSConfiguration.makeClientConfiguration()`.
        ///   - serverName: the name in the server's certificate; nil for the host.
        public static func configuration(_ configuration: TLSConfiguration, serverName: String? = nil) -> TLS {
            var options = NodeEndpoint.TLSOptions()
            options.base = configuration
            options.base?.keyLogCallback = configuration.keyLogCallback.map(offEventLoop)
            options.serverName = serverName
            return TLS(options: options)
        }

        /// A key log callback usually writes to a file.
        private static func offEventLoop(_ callback: @escaping NIOSSLKeyLogCallback) -> NIOSSLKeyLogCallback {
            let callback = UserObject(callback)
            let queue = SerialUserQueue()
            return { line in queue.run { callback.value(line) } }
        }
    }
}
