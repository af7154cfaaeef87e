import RedlockNode

extension RedlockConfiguration {
    /// How a client logs in to a node.
    public struct Authentication: Sendable {
        let login: NodeEndpoint.Login

        /// Always the same credentials.
        ///
        /// - Parameters:
        ///   - password: the password.
        ///   - username: the user of the server's access control list; nil, the default, for the server's default user.
        public static func password(_ password: String, username: String? = nil) -> Authentication {
            Authentication(login: .credentials(NodeEndpoint.Credentials(user: username, password: password)))
        }

        /// Credentials that change: passwords that are rotated, or short-lived tokens of a cloud.
        ///
        /// ```swift
        /// node.authentication = .provider { try await vault.credentials(for: "locks") }
        /// ```
        ///
        /// The client asks before each connection, also when it reconnects. A connection that is up keeps its login. The provider may block
        /// its thread. It has ``Connection/timeout`` to answer, and is cancelled after that. If it fails, the node counts as down, errors
        /// say so, and the client tries again as after any lost connection. There is never more than one call at a time for each
        /// connection. While one hangs, the client tries the credentials from before.
        ///
        /// - Parameter provider: fetches the credentials. Errors and logs name the type of its error, but not what is in it.
        public static func provider(_ provider: @escaping @Sendable () async throws -> Credentials) -> Authentication {
            let provider = UserObject(provider)
            return Authentication(
                login: .provider {
                    let credentials = try await provider.value()
                    return NodeEndpoint.Credentials(user: credentials.username, password: credentials.password)
                })
        }
    }

    /// A user and a password, as a provider answers them.
    public struct Credentials: Sendable, CustomStringConvertible, CustomReflectable {
        /// The user of the server's access control list; nil for the server's default user.
        public var username: String?
        /// The password, or a token in its place.
        public var password: String

        /// Makes credentials.
        public init(username: String? = nil, password: String) {
            self.username = username
            self.password = password
        }

        /// Shows nothing, because it would end in logs.
        public var description: String { "Credentials(…)" }
        /// Has no children, or `dump` would show the password.
        public var customMirror: Mirror { Mirror(self, children: []) }
    }
}
