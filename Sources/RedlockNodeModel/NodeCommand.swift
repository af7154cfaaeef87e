package import RedlockCore

/// A key on a simulated node: a lock, its fencing counter, or the marker key of a forced release.
package enum NodeKey: Hashable, Sendable {
    case lock(LockKey)
    case fence(LockKey)
    /// The marker that an operator released the lock by force while it had this value.
    case broken(LockKey, NodeValue)

    /// Whether this is the key by which clients notice a flush.
    package var isIntactMarker: Bool {
        guard case .lock(let key) = self else { return false }
        return key.name.hasSuffix("\(LockKey.intactMarkerName)")
    }
}

/// The fencing counter that an extension keeps alive: its value, in case the node has lost it, and its ttl in
/// milliseconds.
package struct ExtendedCounter: Hashable, Sendable {
    package let fence: UInt64
    package let ttl: Int64

    package init(fence: UInt64, ttl: Int64) {
        self.fence = fence
        self.ttl = ttl
    }
}

/// A command or a lock script that a simulated node can execute. Times are in whole milliseconds, as in Redis.
package enum NodeCommand: Hashable, Sendable {
    /// `SET key token NX PX ttl`: an acquire without fencing.
    case setIfAbsent(LockKey, token: LockToken, ttl: Int64)
    /// `SET key token IFEQ token PX ttl`: an extension without a script. A nil ttl stands for `PXAT 1`, which is a
    /// release.
    case setIfEqual(LockKey, token: LockToken, ttl: Int64?)
    /// `SET key cooldown IFEQ token PX ttl`: a release without a script that keeps the lock taken.
    case coolDownIfEqual(LockKey, token: LockToken, ttl: Int64, cooldown: String)
    /// The acquire script. `hint` and `clamp` are in microseconds. `floor` is the name whose counter is the floor.
    case acquire(LockKey, token: LockToken, ttl: Int64, hint: Int64, clamp: Int64, fenceTTL: Int64, floor: LockKey? = .floor(of: ""))
    case raise(LockKey, token: LockToken, fence: UInt64, fenceTTL: Int64)
    case extend(LockKey, token: LockToken, ttl: Int64, keeping: ExtendedCounter? = nil)
    /// The release script. `member` is the lease's name in the wait queue, if it has waited. `rest` is the time after
    /// which the key expires; nil releases it at once. Until then, the key stores `cooldown`.
    case release(LockKey, token: LockToken, member: LockToken?, rest: Int64? = nil, cooldown: String = "")
    /// The enqueue script. `insteadOf` is the waiter's previous token, which gives the lock back if it has it.
    case enqueue(LockKey, QueuedRequest, insteadOf: LockToken?)
    case acquireShared(LockKey, token: LockToken, ttl: Int64)
    case extendShared(LockKey, token: LockToken, ttl: Int64)
    case releaseShared(LockKey, token: LockToken, member: LockToken?, rest: Int64? = nil)
    case sweep(CounterSweep)

    case get(NodeKey)
    case pttl(NodeKey)
    case delete(NodeKey)
    /// `SET key value`, with `PX` if there is a ttl.
    case set(NodeKey, NodeValue, ttl: Int64?)
    case flush

    /// The lock that a command of the lock protocol acts on, and the token whose key the command may delete; nil for
    /// other commands.
    package var subject: (key: LockKey, releasedToken: LockToken?)? {
        switch self {
        case .setIfAbsent(let key, let token, _), .setIfEqual(let key, let token, _), .acquire(let key, let token, _, _, _, _, _),
            .raise(let key, let token, _, _), .extend(let key, let token, _, _), .release(let key, let token, _, _, _),
            .acquireShared(let key, let token, _), .extendShared(let key, let token, _), .releaseShared(let key, let token, _, _),
            .coolDownIfEqual(let key, let token, _, _):
            (key, token)
        case .enqueue(let key, _, let oldToken): (key, oldToken)
        default: nil
        }
    }
}

/// The value of a key on a simulated node.
package enum NodeValue: Hashable, Sendable {
    case token(LockToken)
    case counter(UInt64)
    case text(String)
    /// The `Cooldown` that the release of a token has left. Only its text is visible to clients.
    case cooldown(after: LockToken, text: String)
    /// `redlock.shared`, the value of a lock that readers hold.
    case shared
    /// A value that is not a string, so GET fails with WRONGTYPE.
    case list
}

/// The reply of a simulated node to a command.
package enum NodeReply: Hashable, Sendable {
    case ok
    case null
    case integer(Int64)
    case value(NodeValue)
    case wrongType
}
