package import RedlockCore

/// A key on a node: a lock, the fencing counter beside it, or the mark that an operator took the lock away from a holder.
package enum NodeKey: Hashable, Sendable {
    case lock(LockKey)
    case fence(LockKey)
    case broken(LockKey, NodeValue)
}

/// The fencing counter that an extension keeps, and for how long.
package struct KeptCounter: Hashable, Sendable {
    package let fence: UInt64
    package let ttl: Int64

    package init(fence: UInt64, ttl: Int64) { (self.fence, self.ttl) = (fence, ttl) }
}

/// The commands that locks need. Times are in whole milliseconds, as in Redis.
package enum NodeCommand: Hashable, Sendable {
    /// `SET key token NX PX ttl`: an acquire without fencing.
    case setIfAbsent(LockKey, token: LockToken, ttl: Int64)
    /// `SET key token IFEQ token PX ttl`: an extension without a script. With `PXAT 1` instead, and so no ttl here, a release.
    case setIfEqual(LockKey, token: LockToken, ttl: Int64?)
    /// The acquire script. `hint` and `clamp` in microseconds.
    case acquire(LockKey, token: LockToken, ttl: Int64, hint: Int64, clamp: Int64, fenceTTL: Int64)
    case raise(LockKey, token: LockToken, fence: UInt64, fenceTTL: Int64)
    case extend(LockKey, token: LockToken, ttl: Int64, keeping: KeptCounter? = nil)
    /// `member` names the place in line that the token had. `rest` is how long the key stays; nil deletes it.
    case release(LockKey, token: LockToken, member: LockToken?, rest: Int64? = nil)
    case enqueue(LockKey, QueuedRequest, insteadOf: LockToken?)
    case acquireShared(LockKey, token: LockToken, ttl: Int64)
    case extendShared(LockKey, token: LockToken, ttl: Int64)
    case releaseShared(LockKey, token: LockToken, member: LockToken?, rest: Int64? = nil)

    case get(NodeKey)
    case pttl(NodeKey)
    case delete(NodeKey)
    /// `SET key value`, with `PX` if there is a ttl.
    case set(NodeKey, NodeValue, ttl: Int64?)
    case flush

    /// The lock that it is about, if it is a command of the protocol, and the token whose key it may delete.
    package var subject: (key: LockKey, givesBack: LockToken?)? {
        switch self {
        case .setIfAbsent(let key, let token, _), .setIfEqual(let key, let token, _), .acquire(let key, let token, _, _, _, _),
            .raise(let key, let token, _, _), .extend(let key, let token, _, _), .release(let key, let token, _, _),
            .acquireShared(let key, let token, _), .extendShared(let key, let token, _), .releaseShared(let key, let token, _, _):
            (key, token)
        case .enqueue(let key, _, let old): (key, old)
        default: nil
        }
    }
}

/// What a key can hold.
package enum NodeValue: Hashable, Sendable {
    case token(LockToken)
    case counter(UInt64)
    case text(String)
    /// A lock that several hold.
    case shared
    /// A value that is no string: GET on it is an error.
    case list
}

/// What a node answers.
package enum NodeReply: Hashable, Sendable {
    case ok
    case null
    case integer(Int64)
    case value(NodeValue)
    case wrongType
}
