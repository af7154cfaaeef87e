package import RedlockNode

/// The logins and TLS options that are given beside the nodes' URLs. A service's configuration, the command's variables
/// and its files are all read into this type.
package struct AccessSettings: Sendable {
    package var servers = Side()
    package var sentinels = Side()

    /// The settings for the servers of a node, or those for its Sentinels.
    package struct Side: Sendable {
        package var user: String?
        package var password: String?
        package var tls: NodeEndpoint.TLSOptions?

        /// The user, if no password stands beside it.
        package var userWithoutPassword: String? { password == nil ? user : nil }

        fileprivate var login: NodeEndpoint.Login? { password.map { .credentials(.init(user: user, password: $0)) } }

        fileprivate mutating func complete(from lower: Side, keepingItsUser: Bool) {
            if password == nil || keepingItsUser { user = user ?? lower.user }
            password = password ?? lower.password
            if let lowerTLS = lower.tls { tls = tls?.completed(by: lowerTLS) ?? lowerTLS }
        }
    }

    package init() {}

    /// Reads the keys `user`, `password` and `tls.…` for both sides. Throws a `Setting.Remedy` for an unusable value.
    ///
    /// - Parameter text: Looks up a key in a scope, which is `Setting.sentinelScope`, or empty for the servers.
    package init(reading text: (_ scope: String, _ key: String) throws -> String?) throws {
        servers = try Self.side(in: "", text)
        sentinels = try Self.side(in: Setting.sentinelScope, text)
    }

    private static func side(in scope: String, _ text: (String, String) throws -> String?) throws -> Side {
        var side = Side()
        side.user = try text(scope, "user")?.trimmedSetting
        side.password = try text(scope, "password").map(Setting.password(in:))
        side.tls = try Setting.tlsOptions(in: scope) { try text(scope, "tls.\($0)") }
        return side
    }

    /// Both sides, each with the scope of its keys.
    package var sides: [(scope: String, side: Side)] { [("", servers), (Setting.sentinelScope, sentinels)] }

    /// Fills in what these settings lack from a source of lower precedence.
    ///
    /// - Parameter keepingItsUser: Whether a password without a user is for the user of `lower`, and not for the default user.
    package mutating func complete(from lower: AccessSettings, keepingItsUser: Bool = false) {
        servers.complete(from: lower.servers, keepingItsUser: keepingItsUser)
        sentinels.complete(from: lower.sentinels, keepingItsUser: keepingItsUser)
    }

    /// Returns `node` with those of these settings that its URL lacks.
    package func applied(to node: NodeEndpoint) throws(NodeEndpointError) -> NodeEndpoint {
        try node.completed(login: servers.login, tls: servers.tls).completingSentinels(login: sentinels.login, tls: sentinels.tls)
    }
}
