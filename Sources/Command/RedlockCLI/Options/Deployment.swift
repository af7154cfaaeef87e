import Logging
import Redlock
import RedlockCore
import RedlockNode

/// The nodes, and what all their clients agree on.
struct Deployment: Sendable {
    var endpoints: [NodeEndpoint]
    var configuration: RedlockConfiguration
    /// How long a node may take to connect and answer, if somebody said it.
    var timeout: Duration?
    let passwordVariables: [String]

    var nodes: [String] { endpoints.map(\.description) }
    var quorum: Int { Quorum(nodes: endpoints.count).needed }
    var prefix: String { configuration.keyPrefix }
    var usesScripts: Bool { configuration.usesScripts }
    var maxTTL: Nanoseconds { Nanoseconds(configuration.maxTTL) }
    var attemptTimeout: Nanoseconds { Nanoseconds(configuration.attemptTimeout) }
    var drift: DriftBound { configuration.drift }
    var longestLock: Nanoseconds { configuration.longestLock }
    var quarantine: Nanoseconds? { configuration.quarantine }
    var fences: FencingParameters { configuration.fences }
    var clockTolerance: Nanoseconds { configuration.clockTolerance }
    var handshakeKind: NodeClientOptions.HandshakeKind { configuration.handshakeKind }
    var terms: SharedSettings { configuration.terms(of: endpoints) }
    /// How long one node may take to connect, and then for each answer, when nothing but a look at it is wanted. A client tries again and
    /// again, so this must be longer than one of its tries.
    var lookTimeout: Nanoseconds { Nanoseconds(timeout ?? .seconds(3)) }

    func key(of resource: String) -> LockKey { LockKey(prefix + resource) }

    /// For how much longer the votes of a server do not count; nil when they do.
    func quarantineLeft(of server: ServerIdentity) -> Duration? {
        let left = server.trusted(after: quarantine, drift: drift) - server.readAt
        return left > .zero ? left.duration : nil
    }
}

extension Redlock {
    /// What a client would log belongs to `status`, and standard error to the command that runs.
    static func silent(_ configuration: RedlockConfiguration) throws(CommandFailure) -> Redlock {
        let logger = Logger(label: "redlock", factory: { _ in SwiftLogNoOpLogHandler() })
        var configuration = configuration
        // Not every command says whether it wants a token.
        configuration.fencing = configuration.fencing && configuration.usesScripts
        do { return try Redlock(configuration: configuration, logger: logger) } catch {
            throw CommandFailure(ExitStatus.usage, error.message)
        }
    }
}
