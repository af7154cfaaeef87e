import RedlockCore

/// The bounds of one exhaustive search: three nodes, two or three clients, a few ticks of time, and the allowed faults.
///
/// Add a new scope to `all` if its guarantees must hold, and to `broken` with a rule left out, to show that it is large
/// enough to expose a violation. If it treats clients or nodes differently, update `ExplorerSymmetry`.
///
/// A message may arrive at any later time, or never. Unless `inOrder`, any message may overtake any other, which is worse than TCP.
package struct ExplorerScope: Hashable, Sendable {
    package var name: String
    package var nodes = 3
    package var clients = 2
    /// Whether the nodes start at tick 0, instead of having been up for longer than any quarantine.
    package var isFresh = false
    /// Whether an operator has admitted each node's first server process, so that it votes without a quarantine.
    package var isAdmitted = false
    /// The number of attempts that each client may make, each with a new token.
    package var attempts = 1
    /// The number of extensions that each client may request.
    package var extensions = 0
    package var crashes = 0
    /// How many times a node loses the lock's key without a restart.
    package var losses = 0
    /// The TTL of a lock, in ticks.
    package var ttl = 3
    /// The TTL of an extension in ticks, or nil to use `ttl`.
    package var extensionTTL: Int?
    /// The TTL in ticks that waiting clients ask for until they claim the lock, or nil for direct handovers.
    package var reservationTTL: Int?
    package var drift = 0
    /// How many ticks early the nodes expire keys. The drift allowance, `drift`, must cover this.
    package var early = 0
    package var quarantine = 3
    /// The number of ticks by which a restarted node overstates its uptime.
    package var overReport = 0
    /// The last tick that the search reaches.
    package var horizon = 5
    package var fencing = false
    /// How many ticks each node's clock is ahead. Fencing counters follow the clocks.
    package var skew = [0, 0, 0]
    /// The errors, in ticks, to try for a client's fencing token hint. If empty, nodes propose from their own clocks.
    package var hints: [Int] = []
    /// How many ticks a proposed fencing token may differ from the node's clock (S in Protocol.md).
    package var hintClamp = 0
    /// Whether a node may sweep the lock's counter at any time, by a clock that then falls behind again.
    package var sweeps = false
    /// Whether holders may release the lock, instead of only letting it expire.
    package var releases = true
    /// Whether refused clients join the wait queue.
    package var queues = false
    /// Whether clients 0 and 1 model two leases of one process. The second waits locally behind the first, and then
    /// starts with an enqueue request.
    package var areOfOneClient = false
    /// Whether all clients except the first request a shared lock.
    package var shares = false
    /// Whether the first client downgrades its lock to a shared one when it extends.
    package var downgrades = false
    /// Whether messages from one client to one node arrive in order.
    package var inOrder = false
    /// Whether votes are delivered immediately. A delayed grant only shortens a lease, so delays matter only for the
    /// order of grants and for accepting an extension.
    package var hearsAtOnce = true
    /// Whether states count as one if they differ only in the numbering of clients, or of nodes with equal clocks.
    package var usesSymmetry = true
    /// The safety rule that this scope leaves out, if any.
    package var mutant: Mutant?

    package init(_ name: String) { self.name = name }

    /// A node's wall clock in ticks. It starts far from 0, so that clock-based fencing tokens exceed any plain counter.
    func wall(of node: Int, at tick: Int) -> Int { 1_000 + tick + skew[node] }

    /// The fencing token hints that an acquire request may carry at a tick, in microseconds.
    func hints(at tick: Int) -> [UInt64] { hints.isEmpty ? [0] : hints.map { UInt64(1_000 + tick + $0) * 1_000_000 } }

    var usesStaleInstants: Bool { mutant == .staleNowWhileVoting || mutant == .staleNowWhileExtending }

    func without(_ rule: Mutant) -> ExplorerScope { with { $0.mutant = rule } }

    func with(_ change: (inout ExplorerScope) -> Void) -> ExplorerScope {
        var scope = self
        change(&scope)
        return scope
    }
}

/// The scopes that `redlock-chaos explore` searches.
extension ExplorerScope {
    static let basic = ExplorerScope("basic").with {
        $0.clients = 3
        $0.ttl = 2
        $0.horizon = 4
    }

    /// Nodes expire keys a tick early, and the drift allowance compensates.
    static let drift = ExplorerScope("drift").with {
        $0.drift = 1
        $0.early = 1
        $0.horizon = 6
    }

    static let retry = ExplorerScope("retry").with {
        $0.attempts = 2
        $0.ttl = 2
        $0.horizon = 3
        $0.inOrder = true
    }

    /// Each client may extend once. An extension that restores a missing key counts as a vote.
    static let `extension` = ExplorerScope("extension").with {
        $0.extensions = 1
        $0.drift = 1
        $0.early = 1
    }

    static let crash = ExplorerScope("crash").with {
        $0.crashes = 1
        $0.overReport = 1
    }

    static let crashWhileExtending = crash.with {
        $0.name = "extension+crash"
        $0.extensions = 1
        $0.inOrder = true
    }

    /// Nodes lose the key of a held lock, and another client acquires and releases it. The holder must detect that when
    /// it extends.
    static let lostKeys = ExplorerScope("lost keys").with {
        $0.losses = 2
        $0.extensions = 2
        $0.horizon = 1
        $0.inOrder = true
    }

    /// Newly admitted servers vote at once. One then restarts without its locks, but reloads its admission marker from
    /// disk.
    static let admission = crash.with {
        $0.name = "admission"
        $0.isFresh = true
        $0.isAdmitted = true
    }

    /// Fencing tokens with three clients and a node whose clock is ahead. Grants may be delayed, because their order
    /// matters.
    static let fencing = ExplorerScope("fencing").with {
        $0.fencing = true
        $0.clients = 3
        $0.ttl = 2
        $0.horizon = 2
        $0.skew = [2, 0, 0]
        $0.hearsAtOnce = false
        $0.releases = false
        $0.inOrder = true
    }

    static let fencingExtension = fencing.with {
        $0.name = "fencing+extension"
        $0.clients = 2
        $0.extensions = 1
        $0.horizon = 3
        $0.releases = true
    }

    /// A restart loses fencing counters, and the clocks stand in for them. Requires Q > clock offset + 2 S (C11b).
    static let fencingCrash = fencing.with {
        $0.name = "fencing+crash"
        $0.clients = 2
        $0.crashes = 1
        $0.horizon = 3
        $0.releases = true
    }

    /// The floor stands in for swept counters, although the clocks have not passed them (C29, C30).
    static let fencingSweep = fencing.with {
        $0.name = "fencing+sweep"
        $0.clients = 2
        $0.sweeps = true
        $0.horizon = 2
        $0.releases = true
    }

    /// Clients send very wrong fencing token hints, which each node clamps to within a tick of its own clock.
    static let fencingHints = fencing.with {
        $0.name = "fencing+hints"
        $0.clients = 2
        $0.crashes = 1
        $0.horizon = 3
        $0.skew = [1, 0, 0]
        $0.quarantine = 4
        $0.overReport = 2
        $0.hints = [-9, 9]
        $0.hintClamp = 1
    }

    /// Refused clients join the wait queue and renew their entries at any time, and the nodes hand the lock over.
    static let line = ExplorerScope("line").with {
        $0.queues = true
        $0.attempts = 2
        $0.ttl = 2
        $0.horizon = 2
        $0.inOrder = true
    }

    static let lineFencing = line.with {
        $0.name = "line+fencing"
        $0.fencing = true
        $0.horizon = 1
        $0.skew = [1, 0, 0]
    }

    static let lineExtension = line.with {
        $0.name = "line+extension"
        $0.extensions = 1
    }

    static let lineCrash = line.with {
        $0.name = "line+crash"
        $0.crashes = 1
        $0.quarantine = 2
    }

    /// A handover is a reservation, which may expire before its claim. The third attempt is for the claim.
    static let reservation = line.with {
        $0.name = "reservation"
        $0.reservationTTL = 1
        $0.attempts = 3
        $0.horizon = 1
    }

    /// Two consecutive leases of one process compete with another client in the wait queue.
    static let lineInside = line.with {
        $0.name = "line inside"
        $0.areOfOneClient = true
        $0.clients = 3
        $0.horizon = 1
    }

    /// One writer competes with two readers.
    static let readers = ExplorerScope("readers").with {
        $0.shares = true
        $0.clients = 3
        $0.ttl = 2
        $0.horizon = 3
        $0.inOrder = true
    }

    /// The first client holds the lock exclusively, and then downgrades it to a shared lock.
    static let downgrade = readers.with {
        $0.name = "downgrade"
        $0.clients = 2
        $0.downgrades = true
        $0.extensions = 1
    }

    static let readersCrash = readers.with {
        $0.name = "readers+crash"
        $0.clients = 2
        $0.crashes = 1
        $0.quarantine = 2
    }

    static let readersLine = line.with {
        $0.name = "readers+line"
        $0.shares = true
    }

    /// The scopes in which the explorer must find no violation.
    package static let all: [ExplorerScope] = [
        .basic, .drift, .retry, .extension, .crash, .crashWhileExtending, .lostKeys, .admission, .fencing,
        .fencingExtension, .fencingCrash, .fencingSweep, .fencingHints, .line, .lineFencing, .lineExtension, .lineCrash, .lineInside,
        .reservation, .readers, .downgrade, .readersCrash, .readersLine,
    ]

    /// Scopes that each leave out one safety rule. The explorer must find a counterexample in every one.
    package static let broken: [ExplorerScope] = [
        drift.without(.noDrift),
        retry.with {
            $0.inOrder = false
            $0.horizon = 2
        }.without(.tokenReused),
        crash.without(.noQuarantine),
        crash.without(.quarantineShortByASecond),
        `extension`.with { $0.extensionTTL = 1 }.without(.extendShortens),
        `extension`.with { $0.hearsAtOnce = false }.without(.staleNowWhileExtending),
        crashWhileExtending.without(.extendNotQuarantined),
        lostKeys.without(.lostKeyIgnored),
        admission.with { $0.horizon = 1 }.without(.markOutlivesRestart),
        fencing.with { $0.horizon = 3 }.without(.raiseWithoutKeyCheck),
        fencing.with { $0.horizon = 3 }.without(.staleNowWhileVoting),
        fencingCrash.without(.counterLogical),
        fencingCrash.without(.raiseNotQuarantined),
        fencingSweep.without(.floorNotRead),
        fencingSweep.without(.floorNotRaised),
        // With the shorter quarantine, Q does not exceed the clock offset plus 2 S (C11b).
        fencingHints.without(.quarantineShortByASecond),
        fencing.with { $0.horizon = 3 }.without(.singlePhaseFencing),
        line.with {
            $0.attempts = 3
            $0.horizon = 1
        }.without(.formerTokenCounts),
        line.without(.validFromHandover),
        line.without(.tokenReused),
        reservation.without(.claimKeepsShortTTL),
        lineExtension.with {
            $0.hearsAtOnce = false
            $0.horizon = 3
        }.without(.staleNowWhileExtending),
        lineCrash.with {
            $0.clients = 3
            $0.horizon = 1
        }.without(.handoverNotQuarantined),
        lineInside.without(.formerTokenCounts),
        readers.without(.lastReaderNotWaitedFor),
        readers.without(.firstReaderEndsAll),
        downgrade.without(.writesWhileDowngrading),
    ]
}
