import CommandOutput

/// The measurements of `redlock-chaos crowd`, in which the clients first request different locks and then the same
/// lock.
struct CrowdResult: Encodable {
    struct Part: Encodable {
        let obtained: Int
        let seconds: Double
        /// How many connections each client made to each node, on average.
        let connections: Double
        /// The error messages of the clients that got no lock, each with its number of occurrences.
        let failures: [String: Int]
    }

    let clients: Int
    let differentLocks, oneLock: Part
    /// The time for one contended lock, divided by the time for different locks.
    let ratio: Double

    static let highestRatio = 3.0
    static let mostConnections = 3.0

    init(clients: Int, differentLocks: Part, oneLock: Part) {
        self.clients = clients
        self.differentLocks = differentLocks
        self.oneLock = oneLock
        ratio = (oneLock.seconds / max(differentLocks.seconds, 0.001) * 100).rounded() / 100
    }

    /// A line for each requirement that the run missed. Empty if the run passed.
    var faults: [String] {
        var faults: [String] = []
        for (name, part) in [("different locks", differentLocks), ("one lock", oneLock)] {
            if part.obtained < clients { faults.append("\(name): \(clients - part.obtained) of \(clients) clients got no lock") }
            if part.connections > Self.mostConnections {
                faults.append("\(name): each client made \(part.connections) connections to each node; \(Self.mostConnections) are allowed")
            }
            faults += part.failures.sorted { $0.value > $1.value }.prefix(5).map { "  \($0.value) × \($0.key)" }
        }
        if ratio > Self.highestRatio {
            faults.append("one lock took \(ratio) times as long as different locks; \(Self.highestRatio) times are allowed")
        }
        return faults
    }

    var text: String {
        var table = Table("CLIENTS WANT", .right("GOT IT"), .right("SECONDS"), .right("CONNECTIONS TO EACH NODE"))
        for (name, part) in [("different locks", differentLocks), ("one lock", oneLock)] {
            table.add([name, "\(part.obtained) of \(clients)", "\(part.seconds)", "\(part.connections)"])
        }
        return (table.lines() + ["One lock took \(ratio) times as long."] + faults).joined(separator: "\n")
    }
}
