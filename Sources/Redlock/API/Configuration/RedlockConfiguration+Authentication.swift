import RedlockNode

extension RedlockConfiguration {
    /// How a client logs in to a node: with a fixed password, or with credentials from a provider.
    public struct Authentication: Sendable {
        let login: NodeEndpoint.Login

        /// Logs in with fixed credentials.
        ///
        /// - Parameters:
        ///   - password: The password.
        ///   - username: The ACL user; nil, the default, for the server's default user.
        public static func password(_ password: String, username: String? = nil) -> Authentication {
            Authentication(login: .credentials(NodeEndpoint.Credentials(user: username, password: password)))
        }

        /// Logs in with credentials that change, such as rotated passwords or a cloud's short-lived tokens.
        ///
        /// ```swift
        /// node.authentication = .provider { try await vault.credentials(for: "locks") }
        /// ```
        ///
        /// The client calls the provider before each connection, and reconnects if a server ends its login. The provider
        /// may block its thread. If it throws, or takes longer than ``Connection/timeout``, the client logs a warning and
        /// tries the last credentials. If there are none, or the server rejects them, the node counts as down, and the
        /// client retries as after any lost connection.
        ///
        /// Each connection has at most one call of the provider running. A late call has ten more seconds before it is
        /// cancelled, and its credentials serve the next connection.
        ///
        /// - Parameter provider: Fetches the current credentials. Errors and logs name the type of its error, but never
        ///   the error's content.
        public static func provider(_ provider: @escaping @Sendable () async throws -> Credentials) -> Authentication {
            let provider = UserObject(provider)
            return Authentication(
                login: .provider {
                    let credentials = try await provider.value()
                    return NodeEndpoint.Credentials(user: credentials.username, password: credentials.password)
                })
        }
    }

    /// A user name and a password, as a credentials provider returns them.
    public struct Credentials: Sendable, CustomStringConvertible, CustomReflectable {
        /// The ACL user; nil for the server's default user.
        public var username: String?
        /// The password, or an access token in its place.
        public var password: String

        /// Creates credentials for an ACL user, or for the server's default user if `username` is nil.
        public init(username: String? = nil, password: String) {
            self.username = username
            self.password = password
        }

        /// A placeholder that hides the credentials, because descriptions end up in logs.
        public var description: String { "Credentials(…)" }
        /// A mirror without children, so that `dump` does not show the password.
        public var customMirror: Mirror { Mirror(self, children: []) }
    }
}
