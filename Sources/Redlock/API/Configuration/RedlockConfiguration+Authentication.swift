import RedlockNode

extension RedlockConfiguration {
    /// How a client authenticates with a node: with a fixed password, or with credentials from a provider.
    public struct Authentication: Sendable {
        let login: NodeEndpoint.Login

        /// Authenticates with fixed credentials.
        ///
        /// - Parameters:
        ///   - password: The password.
        ///   - username: The ACL user, or nil for the server's default user.
        public static func password(_ password: String, username: String? = nil) -> Authentication {
            Authentication(login: .credentials(NodeEndpoint.Credentials(user: username, password: password)))
        }

        /// Authenticates with credentials that change, such as rotated passwords or short-lived cloud tokens.
        ///
        /// ```swift
        /// node.authentication = .provider { try await vault.credentials(for: "locks") }
        /// ```
        ///
        /// The client calls the provider before it opens each connection, and reconnects if a server ends the
        /// authenticated session. The provider is allowed to block its thread.
        ///
        /// If the provider throws or takes longer than ``Connection/timeout``, the client logs a warning and tries the
        /// most recent credentials. If there are none, or the server rejects them, the client treats the node as down
        /// and retries as it would after a lost connection.
        ///
        /// For each connection, only one call to the provider runs at a time. A call that times out may keep running
        /// for another 10 s before it is cancelled. If it returns within that time, its credentials are used for the
        /// next connection.
        ///
        /// - Parameter provider: A closure that fetches the current credentials. If it throws, errors and logs include
        ///   only the type of the error, never its contents.
        public static func provider(_ provider: @escaping @Sendable () async throws -> Credentials) -> Authentication {
            let provider = UserObject(provider)
            return Authentication(
                login: .provider {
                    let credentials = try await provider.value()
                    return NodeEndpoint.Credentials(user: credentials.username, password: credentials.password)
                })
        }
    }

    /// A username and password returned by a credentials provider.
    public struct Credentials: Sendable, CustomStringConvertible, CustomReflectable {
        /// The ACL user, or nil for the server's default user.
        public var username: String?
        /// The password or access token.
        public var password: String

        /// Creates credentials for an ACL user, or for the server's default user if `username` is nil.
        public init(username: String? = nil, password: String) {
            self.username = username
            self.password = password
        }

        /// A placeholder that hides the credentials, so that they don't appear in logs.
        public var description: String { "Credentials(…)" }
        /// An empty mirror, so that `dump` doesn't show the password.
        public var customMirror: Mirror { Mirror(self, children: []) }
    }
}
