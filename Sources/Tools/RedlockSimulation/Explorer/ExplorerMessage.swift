import RedlockCore
import RedlockNodeModel

/// A message in flight during an exploration: a request to a node, or a vote or handover from one.
struct ExplorerMessage: Hashable {
    enum Kind: UInt8 { case acquire, enqueue, raise, extend, release, granted, restored, refused, ignored, handed }

    var kind: Kind
    var client = 0
    var node: Int
    var round: UInt32 = 0
    /// The client's attempt to which the message belongs. Attempts are numbered downwards.
    var attempt: UInt64
    /// The fencing token in a vote or RAISE request, or the client's hint for one in an acquire or enqueue request.
    var fence: UInt64 = 0
    /// For an enqueue request, the previous attempt, whose queue entry this request replaces.
    var former: UInt64?
    /// For an enqueue request, the TTL that it asks for.
    var ttl = Nanoseconds.zero

    /// Whether the message concerns a shared lock.
    var isShared = false

    var isAnswer: Bool { kind.rawValue >= Kind.granted.rawValue }

    /// The lock token that the nodes store. Its tens digit is the client's index plus one, and its last digit the
    /// attempt.
    var token: LockToken { token(of: attempt) }

    private func token(of attempt: UInt64) -> LockToken { LockToken(high: 0, low: UInt64(10 * (client + 1)) + attempt) }

    /// The wait queue member that all leases of this client share. Real leases have one each, so they are confused less
    /// easily.
    private var member: LockToken { LockToken(high: UInt64(client + 1), low: 0) }

    /// Whether this is a request that the same client sent to the same node before `other`.
    func isAhead(of other: Self) -> Bool {
        guard !isAnswer, !other.isAnswer, client == other.client, node == other.node else { return false }
        return attempt > other.attempt || attempt == other.attempt && kind.rawValue < other.kind.rawValue
    }

    func command(_ scope: ExplorerScope) -> NodeCommand {
        let fenceTTL = Explorer.fenceTTL
        switch kind {
        case .acquire where isShared: return .acquireShared(Explorer.key, token: token, ttl: Int64(scope.ttl) * 1_000)
        case .extend where isShared: return .extendShared(Explorer.key, token: token, ttl: Int64(scope.extensionTTL ?? scope.ttl) * 1_000)
        case .release where isShared: return .releaseShared(Explorer.key, token: token, member: scope.queues ? member : nil)
        case .acquire where scope.fencing:
            // Without a hint, each node proposes a fencing token from its own clock.
            let clamp = Int64(scope.hintClamp) * 1_000_000
            return .acquire(
                Explorer.key, token: token, ttl: Int64(scope.ttl) * 1_000, hint: Int64(fence), clamp: clamp, fenceTTL: fenceTTL)
        case .acquire: return .setIfAbsent(Explorer.key, token: token, ttl: Int64(scope.ttl) * 1_000)
        case .raise: return .raise(Explorer.key, token: token, fence: fence, fenceTTL: fenceTTL)
        case .extend: return .extend(Explorer.key, token: token, ttl: Int64(scope.extensionTTL ?? scope.ttl) * 1_000)
        case .enqueue:
            let shortTTL = scope.mutant == .claimKeepsShortTTL ? scope.reservationTTL.map { Nanoseconds.seconds(Int64($0)) } : nil
            let turn = QueuedRequest(
                member: member, since: 0, listens: true, token: token, ttl: (shortTTL ?? ttl).wholeMilliseconds,
                hint: scope.fencing ? max(Int64(fence), 1) : 0, clamp: Int64(scope.hintClamp) * 1_000_000, fenceTTL: fenceTTL,
                isShared: isShared)
            return .enqueue(Explorer.key, turn, insteadOf: former.map { token(of: $0) })
        default: return .release(Explorer.key, token: token, member: scope.queues ? member : nil)
        }
    }

    /// The action that the client processes when this vote or handover is delivered.
    var heard: ExplorerClient.Action {
        switch kind {
        case .granted: .hears(.granted(fence: fence), node: node, round: round)
        case .restored: .hears(.restored, node: node, round: round)
        case .refused: .hears(.refused, node: node, round: round)
        case .handed: .takesOver(attempt: attempt, fence: fence, node: node)
        default: .hears(.ignored, node: node, round: round)
        }
    }

    /// A description of the message's delivery, as one step of a counterexample.
    var text: String {
        "\(isAnswer ? "client \(client) hears" : "node \(node) executes") \(kind) of client \(client), attempt \(attempt)"
            + (isAnswer ? ", by node \(node)" : "") + (fence > 0 ? ", \(fence)" : "")
    }
}
