import RedisServers
import RedlockCore
import RedlockNode
import RedlockNodeModel
import TestSupport
import Testing

/// The rules of the scripts on one node, as sequences of commands with their expected replies.
/// A real server and the model must both pass.
@Suite(.takesTurns) struct ScriptStoryTests {
    @Test("The scripts keep these rules, on a real server and in the model", .timeLimit(.minutes(2)))
    func stories() async throws {
        try await withServerAndNode { server, node async throws in
            for (name, steps) in [Self.leases, Self.waitQueue, Self.shared].joined() {
                // The model's clock does not advance.
                let now = Instant(nanoseconds: 1_763_700_000_000_000_000)
                var model = SimulatedNode(startedAt: now)
                _ = try await node.client.link.command(["FLUSHALL"], timeout: .seconds(10))
                for (number, (command, expected)) in steps.enumerated() {
                    let reply = try await node.client.link.command(command.arguments { $0.withEntryLifetime() }, timeout: .seconds(10))
                        .printed
                    #expect(expected.matches(reply), "\(name), step \(number + 1): \(command): the server says \(reply)")
                    let modelled = model.apply(command, at: now).text
                    #expect(expected.matches(modelled), "\(name), step \(number + 1): \(command): the model says \(modelled)")
                }
            }
        }
    }

    private typealias Stories = KeyValuePairs<String, [(NodeCommand, Reply)]>

    private enum Reply: ExpressibleByIntegerLiteral {
        case exactly(NodeReply)
        case within(ClosedRange<Int64>)
        case anything

        init(integerLiteral value: Int64) { self = .exactly(.integer(value)) }

        static let ok = Reply.exactly(.ok)
        static let none = Reply.exactly(.null)
        static let shared = Reply.exactly(.value(.shared))
        /// A refusal, −1 − PTTL, because another client holds the lock for up to a minute.
        static let refused = Reply.within(-60_001 ... -2)
        static func token(_ token: LockToken) -> Reply { .exactly(.value(.token(token))) }
        static func counter(_ count: UInt64) -> Reply { .exactly(.value(.counter(count))) }

        func matches(_ text: String) -> Bool {
            switch self {
            case .exactly(let reply): reply.text == text
            case .within(let range): Int64(text).map(range.contains) ?? false
            case .anything: true
            }
        }
    }

    private static let k = LockKey("k")
    private static let lock = NodeKey.lock(k)
    private static let fence = NodeKey.fence(k)
    private static let a = LockToken(high: 7, low: 1)
    private static let b = LockToken(high: 7, low: 2)
    private static let c = LockToken(high: 7, low: 3)
    private static let d = LockToken(high: 7, low: 4)
    private static let e = LockToken(high: 7, low: 5)

    /// The member under which the client with this token waits in the queue.
    private static func member(_ token: LockToken) -> LockToken { LockToken(high: 1, low: token.low) }

    private static func enqueue(
        _ token: LockToken, as client: LockToken? = nil, since: Int64, insteadOf old: LockToken? = nil, listens: Bool = false,
        shares: Bool = false, hint: Int64 = 0
    ) -> NodeCommand {
        let request = QueuedRequest(
            member: member(client ?? token), since: since, listens: listens, token: token, ttl: 30_000, hint: hint, clamp: 1_000_000,
            fenceTTL: 60_000, isShared: shares)
        return .enqueue(k, request, insteadOf: old)
    }

    private static func take(_ token: LockToken) -> NodeCommand {
        .acquire(k, token: token, ttl: 30_000, hint: 1, clamp: 1_000_000, fenceTTL: 60_000)
    }

    /// Releases the lock, or removes the queue entry.
    private static func leave(_ token: LockToken) -> NodeCommand { .release(k, token: token, member: member(token)) }
    private static func leaveShared(_ token: LockToken, rest: Int64? = nil) -> NodeCommand {
        .releaseShared(k, token: token, member: member(token), rest: rest)
    }

    private static func held(by token: LockToken, for ttl: Int64 = 30_000) -> (NodeCommand, Reply) {
        (.set(lock, .token(token), ttl: ttl), .ok)
    }
    private static let isList: (NodeCommand, Reply) = (.set(lock, .list, ttl: nil), .anything)
    private static let counted: (NodeCommand, Reply) = (.set(fence, .counter(100), ttl: 30_000), .ok)

    // MARK: - Raise, extend, release

    private static let leases: Stories = [
        "a key of another type is taken by nobody": [
            isList, (.setIfAbsent(k, token: a, ttl: 30_000), .none),
            (take(a), 0), (.pttl(lock), -1), (.get(fence), .none),
        ],
        "a proposal is larger than the counter, and a lock that is taken is taken for its own token, too": [
            (.set(fence, .counter(9_000_000_000_000_000), ttl: 30_000), .ok), (take(a), 9_000_000_000_000_001), (take(a), .refused),
            (take(b), .refused), (leave(a), 1), (take(b), 9_000_000_000_000_002),
        ],
        "a raise stores the larger counter if the lock is ours, and keeps it": [
            held(by: a), counted,
            (.raise(k, token: a, fence: 1_763_700_000_123_456, fenceTTL: 600_000), 1), (.get(fence), .counter(1_763_700_000_123_456)),
            (.pttl(fence), .within(500_000...601_000)), (.pttl(lock), .within(1...30_000)),
        ],
        "a raise never lowers the counter": [
            held(by: a), counted, (.raise(k, token: a, fence: 99, fenceTTL: 60_000), 1), (.get(fence), .counter(100)),
            (.raise(k, token: a, fence: 100, fenceTTL: 60_000), 1), (.get(fence), .counter(100)),
            (.raise(k, token: a, fence: 1, fenceTTL: 60_000), 1), (.get(fence), .counter(100)),
        ],
        "a raise without our key is refused and stores nothing": [
            held(by: a), counted, (.raise(k, token: b, fence: 200, fenceTTL: 60_000), 0), (.delete(lock), 1),
            (.raise(k, token: a, fence: 200, fenceTTL: 60_000), 0), isList,
            (.raise(k, token: a, fence: 200, fenceTTL: 60_000), 0), (.get(fence), .counter(100)),
        ],
        "an extension moves the expiry later, and leaves the counter alone": [
            held(by: a), counted, (.extend(k, token: a, ttl: 90_000), 1), (.get(lock), .token(a)),
            (.pttl(lock), .within(30_001...90_000)), (.pttl(fence), .within(1...30_000)),
        ],
        "an extension never moves the expiry earlier": [
            held(by: a, for: 600_000), (.extend(k, token: a, ttl: 30_000), 1), (.pttl(lock), .within(90_001...600_000)),
        ],
        "an extension stores a lost key again": [
            held(by: a), (.flush, .ok), (.extend(k, token: a, ttl: 90_000), 2), (.get(lock), .token(a)),
            (.pttl(lock), .within(30_001...90_000)),
        ],
        "after a forced release, the key is not stored again for that lease, but for others": [
            held(by: a), (.set(.broken(k, .token(a)), .text("1"), ttl: 30_000), .ok),
            // The marker has no effect while the key still has the holder's token.
            (.extend(k, token: a, ttl: 90_000), 1), (.delete(lock), 1), (.extend(k, token: a, ttl: 90_000), 0), (.get(lock), .none),
            (.extend(k, token: b, ttl: 90_000), 2),
        ],
        "an extension leaves another client's key alone, of whatever type": [
            held(by: a), counted, (.extend(k, token: b, ttl: 90_000), 0), (.get(lock), .token(a)), (.pttl(lock), .within(1...30_000)),
            (.delete(lock), 1), isList, (.extend(k, token: a, ttl: 90_000), 0), (.pttl(lock), -1),
            (.get(fence), .counter(100)),
        ],
        "a release deletes our key and not the counter, and a second one finds nothing": [
            held(by: a), counted, (leave(a), 1), (.get(lock), .none), (leave(a), 0), (.pttl(fence), .within(1...30_000)),
        ],
        "a release with another token deletes nothing, nor a key of another type": [
            held(by: a), (leave(b), 0), (leave(LockToken(high: 6, low: 1)), 0), (.get(lock), .token(a)), (.delete(lock), 1),
            isList, (leave(a), 0), (.pttl(lock), -1),
        ],
    ]

    // MARK: - Wait queue

    private static let waitQueue: Stories = [
        "each release hands the lock to the client that asked first, and the last one deletes it": [
            held(by: c), (enqueue(b, since: 2), .refused), (enqueue(a, since: 1), .refused), (.get(lock), .token(c)), (leave(c), 1),
            (.get(lock), .token(a)), (leave(a), 1), (.get(lock), .token(b)), (leave(b), 1), (.get(lock), .none),
        ],
        "a client that has the lock with an empty value keeps it": [
            (.set(lock, .text(""), ttl: 30_000), .ok), (enqueue(a, since: 1), .refused), (.pttl(lock), .within(1...30_000)),
            (.get(lock), .none),
        ],
        "a holder that finds its key with a client that waits gets it back before all others": [
            (enqueue(a, since: 1), 1), (enqueue(b, since: 2), .refused), (.get(lock), .token(a)), (.extend(k, token: c, ttl: 30_000), 0),
            (leave(a), 1), (.get(lock), .token(c)), (.extend(k, token: c, ttl: 30_000), 1), (leave(c), 1), (.get(lock), .token(b)),
            // Unless it has released the lock since.
            (.extend(k, token: c, ttl: 30_000), 0), (leave(c), 0), (leave(b), 1), (.get(lock), .none),
        ],
        "a holder whose lock was released by force is not put at the head of the queue": [
            held(by: b), (.set(.broken(k, .token(a)), .text("1"), ttl: 30_000), .ok), (.extend(k, token: a, ttl: 30_000), 0),
            (leave(b), 1),
            (.get(lock), .none),
        ],
        "a release of another token gives nothing away": [
            held(by: c), (enqueue(a, since: 1), .refused), (leave(b), 0), (.get(lock), .token(c)), (leave(c), 1), (.get(lock), .token(a)),
        ],
        "a client that leaves the queue does not get the lock": [
            held(by: c), (enqueue(a, since: 1), .refused), (enqueue(b, since: 2), .refused), (leave(a), 0), (leave(c), 1),
            (.get(lock), .token(b)),
        ],
        "a late release of the former token leaves the client's renewed entry in the queue": [
            held(by: c), (enqueue(a, since: 1), .refused), (enqueue(b, as: a, since: 1, insteadOf: a), .refused), (leave(a), 0),
            (leave(c), 1),
            (.get(lock), .token(b)),
        ],
        "an enqueue request gives back the lock that the former token got, and takes it if nobody is ahead": [
            (enqueue(b, since: 2), 1), (.get(lock), .token(b)), (enqueue(a, since: 1), .refused),
            (enqueue(c, as: b, since: 2, insteadOf: b), -1),
            (.get(lock), .token(a)), (leave(a), 1), (.get(lock), .token(c)),
        ],
        "a waiter whose channel has no subscriber is skipped": [
            held(by: c), (enqueue(a, since: 1, listens: true), .refused), (enqueue(b, since: 2), .refused), (leave(c), 1),
            (.get(lock), .token(b)),
        ],
        "a lock that is handed over has a larger fencing token than before": [
            held(by: c), (.set(fence, .counter(9_000_000_000_000_000), ttl: 30_000), .ok), (enqueue(a, since: 1, hint: 1), .refused),
            (leave(c), 1), (.get(fence), .counter(9_000_000_000_000_001)),
        ],
    ]

    // MARK: - Shared locks

    private static let shared: Stories = [
        "a shared lock is taken for everybody else until the last one leaves, and lasts no longer than those who are left": [
            (.acquireShared(k, token: a, ttl: 20_000), 1), (.acquireShared(k, token: b, ttl: 40_000), 1),
            (.setIfAbsent(k, token: c, ttl: 1_000), .none), (.pttl(lock), .within(30_001...40_000)), (leaveShared(b), 1),
            (.pttl(lock), .within(1...20_000)), (leaveShared(b), 0), (.get(lock), .shared), (leaveShared(a), 1), (.get(lock), .none),
        ],
        "no reader joins an exclusive lock": [
            held(by: a), (.acquireShared(k, token: b, ttl: 30_000), 0), (.get(lock), .token(a)),
            (.extendShared(k, token: b, ttl: 30_000), 0),
            (leaveShared(b), 0), (leave(a), 1), (.get(lock), .none),
        ],
        "no reader joins while a writer waits": [
            (.acquireShared(k, token: a, ttl: 30_000), 1), (enqueue(b, since: 1), -1), (.acquireShared(k, token: c, ttl: 30_000), 0),
            (leaveShared(a), 1), (.get(lock), .token(b)),
        ],
        "consecutive readers in the queue get the lock together, and the waiters behind them stay queued": [
            held(by: c), (enqueue(a, since: 1, shares: true), .refused), (enqueue(b, since: 2, shares: true), .refused),
            (enqueue(d, since: 3), .refused),
            (enqueue(e, since: 4, shares: true), .refused), (leave(c), 1), (.get(lock), .shared), (leaveShared(a), 1),
            (.get(lock), .shared),
            (leaveShared(b), 1), (.get(lock), .token(d)),
        ],
        "a reader keeps its share at a node where it is still queued and cannot be notified": [
            held(by: c), (enqueue(a, since: 1, listens: true, shares: true), .refused), (.delete(lock), 1),
            // The other nodes gave it the lock, and this one learns it from an extension.
            (.extendShared(k, token: a, ttl: 30_000), 2), (enqueue(b, since: 2), -1), (.get(lock), .shared), (leaveShared(a), 1),
            (.get(lock), .token(b)),
        ],
        "a client whose share was taken away does not keep the lock taken for longer": [
            (.acquireShared(k, token: a, ttl: 30_000), 1), (leaveShared(b, rest: 60_000), 0), (.pttl(lock), .within(1...30_000)),
            (leaveShared(a, rest: 60_000), 1), (.pttl(lock), .within(30_001...60_000)),
        ],
        "a writer that downgrades to a reader keeps its expiry": [
            held(by: a, for: 60_000), (enqueue(b, since: 1, shares: true), .refused), (.extendShared(k, token: a, ttl: 1_000), 1),
            (.get(lock), .shared), (.pttl(lock), .within(50_000...60_000)), (leaveShared(b), 1),
            (.pttl(lock), .within(50_000...60_000)),
        ],
    ]
}
