import RedlockCore
import RedlockHistory
import RedlockNode
import Synchronization

/// All that is known of a run: what the harness did and saw, and what the clients wrote.
@dynamicMemberLookup final class RunLog: Sendable {
    struct Content {
        /// Of the clients and of the harness.
        var operations: [Operation] = []
        var faults: [FaultRecord] = []
        var failures: [String] = []
        /// Broken promises that the harness itself has seen.
        var violations: [RunResult.Violation] = []
        var clients = ClientFiles()
    }

    private let content = Mutex(Content())

    /// Each part as it is now.
    subscript<Value>(dynamicMember part: KeyPath<Content, Value>) -> Value { content.withLock { $0 }[keyPath: part] }

    func note(_ what: Operation.What, process: Int = Operation.world, lease: Int = 0, at instant: Instant = BootClock.now()) {
        content.withLock { $0.operations.append(Operation(at: instant, process: process, lease: lease, what)) }
    }

    func fail(_ text: String) { content.withLock { $0.failures.append(text) } }

    /// - Parameter limit: for a promise of progress, the time up to now within which it had to be kept.
    func violate(_ promise: String, _ sentence: String, within limit: Duration? = nil) {
        let now = BootClock.now()
        let wait = limit.map { (now - Nanoseconds($0))...now }
        let violation = RunResult.Violation(checker: promise, evidence: Evidence(sentence, at: now, wait: wait), excuse: nil)
        content.withLock { $0.violations.append(violation) }
    }

    func collect(_ files: [String]) {
        content.withLock { content in
            content.clients.readAt = BootClock.now()
            for file in files { content.operations += content.clients.read(file) }
        }
    }

    /// Everything in order of time, without grants that were over before their holder could see them.
    func history(until end: Instant = .distantFuture) -> History {
        let operations = self.operations.filter { $0.at <= end }.enumerated()
            .sorted { ($0.element.at, $0.offset) < ($1.element.at, $1.offset) }.map(\.element)
        return History(operations).withoutGrantsMissedWhileFrozen()
    }

    /// A fault begins; answers its number.
    func begin(_ kind: FaultKind) -> Int { begin(named: kind.name, breaking: kind.breaks) }

    /// Records the start of a fault, and returns its number.
    func begin(named name: String, breaking assumption: Assumption? = nil) -> Int {
        let now = BootClock.now()
        if let assumption { note(.outside(assumption), at: now) }
        return content.withLock { content in
            content.faults.append(FaultRecord(kind: name, breaks: assumption, from: now))
            return content.faults.count - 1
        }
    }

    func describe(_ fault: Int, _ injection: Injection, _ detail: String) {
        content.withLock {
            ($0.faults[fault].detail, $0.faults[fault].nodes, $0.faults[fault].clients) = (detail, injection.nodes, injection.clients)
            $0.faults[fault].isMiss = injection.isMiss
        }
        note(.note(detail))
    }

    /// The fault has been complete since this instant, and is about to be undone.
    func noteInForce(_ fault: Int, since start: Instant) {
        let now = BootClock.now()
        content.withLock { $0.faults[fault].inForce = start...now }
    }

    func notePause(_ pause: Nanoseconds, of fault: Int) { content.withLock { $0.faults[fault].pause = pause } }

    func noteOutcome(of fault: Int, succession: String?, isLockKept: Bool?) {
        content.withLock { ($0.faults[fault].succession, $0.faults[fault].isLockKept) = (succession, isLockKept) }
    }

    func end(_ fault: Int) {
        let now = BootClock.now()
        content.withLock { $0.faults[fault].until = now }
        note(.note("over: \(self.faults[fault].detail)"), at: now)
    }
}

struct FaultRecord: Sendable {
    let kind: String
    let breaks: Assumption?
    let from: Instant
    var until: Instant?
    /// The instant from which the fault was complete until its undoing began.
    var inForce: ClosedRange<Instant>?
    var detail = ""
    var nodes: [Int] = []
    var clients: [Int] = []
    /// For a failover: the longest time in which the prober got no lock.
    var pause: Nanoseconds?
    /// For a failover: `heir`, or the name of the `HeirObstacle`; nil if no client has tried a proof.
    var succession: String?
    /// For a fault that is to spare the locks: whether a `WatchedHolder` kept its lock.
    var isLockKept: Bool?
    var isMiss = false
}

extension [FaultRecord] {
    var made: [FaultRecord] { filter { !$0.isMiss } }

    /// A verdict's caveat for each kind of fault that has only missed.
    var missedKinds: [String] {
        let missed = Dictionary(grouping: self, by: \.kind).filter { $0.value.made.isEmpty }
        return missed.map { kind, misses in "\(kind) had no effect, because \(misses[0].detail)" }.sorted()
    }
}

extension History {
    /// If a process is frozen right after a grant, it may record a grant that is already over. It has not used that lock, so this
    /// counts as a refusal. Unless the process was frozen when the validity ended or later, it is a violation.
    func withoutGrantsMissedWhileFrozen() -> History {
        let pauses = Pauses(self)
        return History(
            operations.map { operation in
                guard case .granted(let until, _) = operation.what, operation.at >= until,
                    pauses.overlap(from: until, until: operation.at, of: operation.process)
                else { return operation }
                var missed = operation
                missed.what = .refused("over before the paused process saw it")
                return missed
            })
    }
}
