import RedlockSimulation

/// Which fault happens when, and for how long. The seed decides that before the run begins.
struct FaultSchedule: Sendable {
    struct Fault: Sendable, Hashable {
        /// The start of the fault, in milliseconds from the start of the schedule.
        let at: Int64
        let duration: Int64
        /// The index of the fault's kind among the kinds chosen for the run.
        let kind: Int
        /// The seed for the fault's own random choices, such as the nodes that it affects.
        let seed: UInt64
    }

    let faults: [Fault]

    private static let maxOverlappingFaults = 3

    /// Draws a schedule in which every kind occurs once before any occurs twice. At most three faults overlap, never
    /// two of the same kind, and all end within `milliseconds`.
    ///
    /// - Parameter quarantine: how long the votes of a node that lost its memory are ignored, in milliseconds.
    init(_ kinds: [FaultKind], milliseconds: Int64, ttl: Int64, quarantine: Int64, seed: UInt64) {
        var random = PRNG(seed: seed)
        var faults: [Fault] = []
        var deck: [Int] = []
        // The earliest time at which each kind may occur again.
        var earliestStart = Array(repeating: Int64(0), count: kinds.count)
        var at = random.between(200, 800)
        while at < milliseconds, !kinds.isEmpty {
            if deck.isEmpty { deck = kinds.indices.shuffled(using: &random) }
            // Take the next kind that may start now, or else the one that may start soonest.
            let index =
                deck.lastIndex { earliestStart[$0] <= at } ?? deck.indices.min { earliestStart[deck[$0]] < earliestStart[deck[$1]] } ?? 0
            let choice = deck.remove(at: index)
            let span = kinds[choice].span
            let duration = random.between(ttl * span.lowerBound / 100, ttl * span.upperBound / 100)
            at = max(at, earliestStart[choice])
            let active = faults.filter { $0.at + $0.duration > at }
            if active.count >= Self.maxOverlappingFaults, let first = active.map({ $0.at + $0.duration }).min() { at = max(at, first) }
            guard at < milliseconds else { break }
            let fault = Fault(at: at, duration: min(duration, milliseconds - at), kind: choice, seed: random.next())
            faults.append(fault)
            earliestStart[choice] = at + fault.duration + (kinds[choice].emptiesMajority ? quarantine + 1_500 : 100)
            // Leave a longer gap after a quarter of the faults, so that the cluster recovers.
            at += random.chance(1, in: 4) ? random.between(2_000, 5_000) : random.between(200, 1_500)
        }
        self.faults = faults
    }
}

extension PRNG: RandomNumberGenerator {}
