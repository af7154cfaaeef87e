import CommandOutput

/// The tally of one case of `redlock-chaos once`, over many rounds that each use a new lock.
struct OnceResult: Encodable {
    let processes, dead: Int
    /// The number of paused servers, which keep their connections open and answer nothing.
    let frozen: Int
    /// The round trip between two regions; 0 without regions.
    let roundTripMs: Int
    private(set) var rounds = 0
    /// The numbers of rounds in which exactly one process, no process, and several processes got the lock.
    private(set) var one = 0, nobody = 0, several = 0
    /// The number of `contended` answers in rounds in which no process got the lock.
    private(set) var contendedForNothing = 0
    /// The numbers of attempts that failed as `unreachable`, and with any other error.
    private(set) var unreachable = 0, failed = 0
    private(set) var roundsPerSecond = 0.0
    /// The processes' answers in each round that did not have exactly one winner.
    private(set) var wrong: [String] = []

    /// The case in words, such as "3 processes, 1 dead".
    var circumstances: String {
        let distance = roundTripMs > 0 ? ", \(roundTripMs) ms apart" : ""
        return "\(processes) processes, \(dead) dead" + (frozen > 0 ? ", \(frozen) frozen" : "") + distance
    }

    mutating func add(_ answers: [String], after elapsed: Duration) {
        let granted = answers.count { $0 == OnceClient.granted }
        let contended = answers.count { $0 == OnceClient.contended }
        let silent = answers.count { $0.hasPrefix(OnceClient.unreachable) }
        switch granted {
        case 0:
            nobody += 1
            contendedForNothing += contended
        case 1: one += 1
        default: several += 1
        }
        unreachable += silent
        failed += answers.count - granted - contended - silent
        if granted != 1 { wrong.append("round \(rounds): \(answers.joined(separator: ", "))") }
        rounds += 1
        roundsPerSecond = (Double(rounds) / (elapsed / .seconds(1)) * 10).rounded() / 10
    }

    static func text(_ results: [OnceResult]) -> String {
        var table = Table(
            .right("PROCESSES"), .right("DEAD"), .right("FROZEN"), .right("APART"), .right("ROUNDS"), .right("PER SECOND"),
            .right("ONE GOT IT"), .right("NOBODY"), .right("SEVERAL"), .right("CONTENDED FOR NOTHING"), .right("UNREACHABLE"),
            .right("FAILED"))
        for one in results {
            table.add(
                ["\(one.processes)", "\(one.dead)", "\(one.frozen)", "\(one.roundTripMs) ms", "\(one.rounds)", "\(one.roundsPerSecond)"]
                    + [one.one, one.nobody, one.several, one.contendedForNothing, one.unreachable, one.failed].map { "\($0)" })
        }
        let wrong = results.flatMap { one in one.wrong.map { "\(one.circumstances), \($0)" } }
        return (table.lines() + wrong).joined(separator: "\n")
    }
}
