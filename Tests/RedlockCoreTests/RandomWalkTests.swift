import RedlockCore
import TestSupport
import Testing

/// Long random sequences of events, most of which no real network would produce. A `Ledger` checks them from outside.
@Suite(.takesTurns) struct RandomWalkTests {
    private static let walks: UInt64 = 3000
    private static let steps = 60

    @Test("No random sequence of events violates a guarantee", arguments: 0..<8)
    func walks(part: UInt64) {
        var enqueues = 0, grants = 0, raises = 0, extensions = 0, losses = 0, retries = 0, expiries = 0, failures = 0
        for seed in stride(from: part, to: Self.walks, by: 8) {
            var walk = Walk(seed: seed)
            for _ in 0..<Self.steps where walk.ledger.complaints.isEmpty { walk.step() }
            walk.finish()
            if !walk.ledger.complaints.isEmpty {
                Issue.record("seed \(seed): \(walk.ledger.complaints)\n\(walk.story.suffix(30).joined(separator: "\n"))")
                return
            }
            enqueues += walk.ledger.enqueues
            grants += walk.ledger.grants
            raises += walk.ledger.raises
            extensions += walk.ledger.extensions
            losses += walk.ledger.losses
            retries += walk.ledger.retries
            expiries += walk.ledger.expiries
            failures += walk.ledger.failures
        }
        // A walk that never gets anywhere proves nothing.
        let seen =
            "enqueues \(enqueues), grants \(grants), raises \(raises), extensions \(extensions), losses \(losses), retries \(retries), expiries \(expiries)"
        #expect(
            enqueues > 40 && grants > 40 && raises > 10 && extensions > 30 && losses > 15 && retries > 40 && expiries > 0 && failures > 40,
            "\(seen)")
    }
}

/// One random sequence of events, determined by its seed.
private struct Walk {
    let ledger: Ledger
    private(set) var story: [String] = []
    private var bench: Bench
    private var now = Instant.ms(1_000_000)
    private var random: Jitter
    private var tokens: UInt64 = 0
    private let friendliness: Int

    init(seed: UInt64) {
        var random = Jitter(seed: seed)
        func pick<T>(_ choices: [T]) -> T { choices[Int(random.next() % UInt64(choices.count))] }
        let ttl = pick([Nanoseconds.milliseconds(30), .milliseconds(500), .seconds(10)])
        let giveUpAt = pick([nil, .ms(1_000_000) + ttl, .ms(1_000_000) + ttl * 5])
        var parameters = LeaseParameters.usual(
            nodes: pick([1, 2, 3, 3, 4, 5, 5, 7]), ttl: ttl, timeout: pick([ttl / 20, ttl / 4, ttl / 2, ttl * 2]),
            giveUpAt: giveUpAt, queues: giveUpAt != nil && pick([false, true]),
            retry: RetrySchedule(base: pick([.zero, ttl / 100, ttl / 10]), cap: ttl / 2),
            margin: pick([.zero, ttl / 10, ttl / 3, ttl * 2]),
            auto: pick([nil, AutoExtension(), AutoExtension(maximumHold: ttl * 3)]), fencing: pick([false, true]), slewed: true)
        if seed.isMultiple(of: 2) { parameters.reservationTTL = ttl / 4 }
        friendliness = pick([10, 50, 80, 95, 99])
        bench = Bench(parameters)
        ledger = Ledger(parameters: parameters)
        self.random = random
        switch random.next() % 20 {
        case 0: break
        case 1 where parameters.queues, 2 where parameters.queues: handle(.queuedLocally(seed: seed))
        default: handle(.started(token: fresh(), seed: seed))
        }
    }

    private mutating func below(_ bound: Int) -> Int { Int(random.next() % UInt64(bound)) }

    private mutating func fresh() -> LockToken {
        tokens += 1
        return LockToken(high: 1, low: tokens)
    }

    private mutating func handle(_ event: LeaseEvent) {
        ledger.note(event, whileIdle: bench.machine.state == .idle)
        let effects = bench.handle(event, at: now)
        ledger.check(effects, bench.machine, availability: bench.availability, at: now)
        story.append("at \(now.text) \(event) -> \(effects.map(\.text)) = \(bench.machine.text)")
    }

    mutating func step() {
        let ttl = ledger.parameters.ttl
        switch below(100) {
        case 0..<54: now = now + ttl / 400 * Int64(below(10))
        case 54..<60: if let wakeAt = bench.machine.wakeAt { now = max(now, wakeAt) }
        case 60..<63: if let wakeAt = bench.machine.wakeAt { now = max(now, wakeAt - Nanoseconds(1)) }
        case 63..<66: if let holding = bench.machine.holding { now = max(now, holding.validUntil - Nanoseconds(Int64(below(2)))) }
        case 66..<70: now = now + ttl / 10 * Int64(below(5))
        case 70: now = now + ttl / 4 * Int64(below(8))
        default: break
        }
        if below(20) == 0 {
            bench.availability =
                below(2) == 0 ? .everyone : .without(NodeSet(bits: UInt32(truncatingIfNeeded: random.next() & random.next())))
        }
        handle(event())
    }

    private mutating func event() -> LeaseEvent {
        if bench.machine.state == .queuedLocally, below(3) == 0 { return .promotedToHead(fresh: fresh()) }
        return switch below(200) {
        case 0..<140: .voted(node(), vote(), bench.round)
        case 140..<148: .voted(node(), vote(), RoundID(bench.round.number &- UInt32(below(4))))
        case 148..<150: .voted(node(), vote(), RoundID(UInt32(truncatingIfNeeded: random.next())))
        case 150..<154: .promotedToHead(fresh: fresh())
        case 154..<164: .handedOver(node(), token: queuedToken() ?? fresh(), grant([7, 7, 7, 9, 0]))
        case 164..<182: .woke(fresh: fresh())
        case 182..<192: .extensionRequested(ttl: ledger.parameters.ttl / 4 * Int64(below(9)))
        case 192..<193: .releaseRequested
        case 193..<194: .cancelled
        case 194: .shutDown
        case 195: .started(token: fresh(), seed: random.next())
        case 196: .raiseRequested(fence: (bench.machine.holding?.fence ?? 0) + 1)
        default: .woke(fresh: fresh())
        }
    }

    /// The token of the lease's queue entry, or an earlier token.
    private mutating func queuedToken() -> LockToken? {
        guard case .queuedAtNodes(let place) = bench.machine.state else { return nil }
        return below(5) == 0 ? LockToken(high: 1, low: place.attempt.token.low - 1) : place.attempt.token
    }

    /// Usually one of the nodes; sometimes one that does not exist.
    private mutating func node() -> NodeID {
        below(30) == 0 ? NodeID(below(40)) : NodeID(below(ledger.parameters.quorum.nodes))
    }

    private mutating func vote() -> Vote {
        below(100) < friendliness ? grant([7, 7, 7, 7, 9, 3, 0]) : [.refused, .failed, .unknown][below(3)]
    }

    private mutating func grant(_ fences: [UInt64]) -> Vote {
        .granted(fence: fences[below(fences.count)])
    }

    /// Every machine must come to an end if it is only woken when it asks for that.
    mutating func finish() {
        bench.availability = .everyone
        if bench.machine.state == .idle { handle(.started(token: fresh(), seed: 1)) }
        if bench.machine.state == .queuedLocally { handle(.promotedToHead(fresh: fresh())) }
        if below(2) == 0 { handle(below(2) == 0 ? .releaseRequested : .cancelled) }
        var wakes = 0
        var inVain = 0
        while let wakeAt = bench.machine.wakeAt, wakes < 3000, inVain < 3 {
            let before = bench.machine
            now = max(now, wakeAt)
            handle(.woke(fresh: fresh()))
            wakes += 1
            inVain = bench.machine == before ? inVain + 1 : 0
        }
        ledger.close()
    }
}
