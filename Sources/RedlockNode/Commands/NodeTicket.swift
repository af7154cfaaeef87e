/// What a request was, so that its reply can be read; and whose, so that it can be delivered.
///
/// `lease` and `round` mean nothing to the node: they are the owner's, handed back with the answer.
package struct NodeTicket: Hashable, Sendable {
    package enum Kind: UInt8, Sendable {
        case acquire, fencedAcquire, acquireShared, enqueue, fencedEnqueue, raise, extend, release
        /// Without a script.
        case plainExtend, plainRelease
        /// Whose key the lock has.
        case probeHolder

        package var isRelease: Bool { self == .release || self == .plainRelease }
        /// Whether the client stands in line because of it.
        package var isEnqueue: Bool { self == .enqueue || self == .fencedEnqueue }
        /// Whether the request takes a lock that the client does not have yet.
        package var takesLock: Bool { asksForLock && self != .raise }
        /// Whether a grant is a new lock, or part of one. It is worth nothing if the server ended the lock of somebody else too early.
        var asksForLock: Bool {
            switch self {
            case .acquire, .fencedAcquire, .acquireShared, .enqueue, .fencedEnqueue, .raise: true
            case .extend, .release, .plainExtend, .plainRelease, .probeHolder: false
            }
        }
    }

    package let kind: Kind
    package let lease: UInt32
    package let round: UInt32

    package init(_ kind: Kind, lease: UInt32, round: UInt32) {
        self.kind = kind
        self.lease = lease
        self.round = round
    }
}
