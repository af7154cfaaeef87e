import RedisServers
import Redlock
import RedlockCore
import RedlockHistory
import RedlockNode
import Synchronization

/// A call in the harness's own process that waits for a lock through a `Refusal`, and the holder ahead of it.
///
/// The history gets the call, and the instant from which nothing stands in its way. The checker "locks resume after a refusal"
/// judges the time between that and the grant.
final class WatchedWaiter: Sendable {
    enum Kind: String, CaseIterable {
        case lock, permit, set, leader
        case reader = "reader-after-writer"
        case writer = "writer-after-reader"
    }

    /// When the holder releases the lock, relative to the refusal.
    enum Release: String, CaseIterable { case before, during, after }

    /// So long that a key which a refusal leaves behind blocks the waiter, instead of expiring unnoticed.
    static let ttl = Duration.seconds(30)
    /// How long the harness waits for the grant of a free lock.
    private static let patience = Duration.seconds(15)
    private static let waiting = Duration.seconds(600)
    /// The harness's number in the history. Client processes count from 1, and their leases have far larger numbers.
    private static let process = 0
    private static let lastLease = Atomic(0)

    let release: Release
    private let kind: Kind
    private let name: String
    private let client: Redlock
    private let held: Lease
    private let log: RunLog
    private let id = WatchedWaiter.lastLease.add(1, ordering: .relaxed).newValue
    private let isAnswered = Atomic(false)

    /// Lets `holder` take a lock for each kind and each time of release.
    static func all(of client: Redlock, behind holder: Redlock, under refusal: Refusal, log: RunLog) async throws -> [WatchedWaiter] {
        let cases = Kind.allCases.flatMap { kind in Release.allCases.map { (kind, $0) } }
        return try await concurrently(cases) { kind, release in
            let name = "\(kind.rawValue)/released \(release.rawValue) \(refusal.text)"
            let held = try await acquire(name, as: kind, kind == .writer ? .shared : .exclusive, with: holder, waiting: ttl)
            if release == .before { await held.release() }
            return WatchedWaiter(kind, release, name: name, client: client, held: held, log: log)
        }
    }

    private init(_ kind: Kind, _ release: Release, name: String, client: Redlock, held: Lease, log: RunLog) {
        self.kind = kind
        self.release = release
        self.name = name
        self.client = client
        self.held = held
        self.log = log
    }

    /// Asks for the lock, and records the answer. A leader goes on until its task is cancelled.
    func wait() async {
        note(.acquire(resource: name))
        do {
            if kind == .leader {
                try await client.lead(name, ttl: Self.ttl) { term in
                    self.noteGrant(of: term.lease)
                    try await Task.sleep(for: Self.waiting)
                }
            } else {
                let mode: LockMode = kind == .reader ? .shared : .exclusive
                let lease = try await Self.acquire(name, as: kind, mode, with: client, waiting: Self.waiting)
                noteGrant(of: lease)
                await lease.release()
            }
        } catch {
            if !Task.isCancelled { noteAnswer(.refused("\(error)")) }
        }
        noteAnswer(.unknown)
    }

    /// Gives the servers a request, a release or an extension to refuse.
    func actDuringRefusal() async {
        switch release {
        case .before: await wait()
        case .during: await held.release()
        case .after: try? await held.extend()
        }
    }

    /// Frees the lock once the refusal is over, and waits for the answer to the call.
    func expectGrant() async {
        if release == .after, !held.isValid { log.violate("holder keeps its lock", "the holder of \(name) lost it") }
        note(.isFreeAfterRefusal)
        await held.release()
        _ = await eventually(within: Self.patience, every: .milliseconds(50)) { isAnswered.load(ordering: .relaxed) || Task.isCancelled }
    }

    private static func acquire(_ name: String, as kind: Kind, _ mode: LockMode, with client: Redlock, waiting: Duration) async throws
        -> Lease
    {
        switch kind {
        case .permit: try await client.semaphore(name, permits: 1).acquire(ttl: ttl, waiting: waiting, options: .extending).lease
        case .set: try await client.acquire(["\(name)/1", "\(name)/2"], ttl: ttl, waiting: waiting, options: .extending)
        case .lock, .leader, .reader, .writer: try await client.acquire(name, mode, ttl: ttl, waiting: waiting, options: .extending)
        }
    }

    /// The waiter does no work under its lock, so the history has the release at once.
    private func noteGrant(of lease: Lease) {
        if held.isValid, lease.isValid { log.violate("one holder", "a second client acquired \(name), which was held") }
        let validUntil = BootClock.now() + Nanoseconds(ContinuousClock.now.duration(to: lease.validUntil))
        noteAnswer(.granted(validUntil: validUntil, fence: 0))
        note(.released)
    }

    /// Records only the first answer.
    private func noteAnswer(_ answer: Operation.What) {
        let wasAnswered = isAnswered.exchange(true, ordering: .relaxed)
        if !wasAnswered { note(answer) }
    }

    private func note(_ what: Operation.What) { log.note(what, process: Self.process, lease: id) }
}
