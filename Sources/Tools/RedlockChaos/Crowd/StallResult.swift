import RedlockCore
import RedlockHistory

/// The measurements of `redlock-chaos crowd --stall`.
struct StallResult: Encodable {
    /// How many new connections a stall may cause from one client to one node.
    static let allowedConnections = 2

    let clients: Int
    /// The rates of `StallRecovery`.
    let rateBefore, rateAfter: Double
    /// The number of grants in each second after the stall.
    let grantsBySecond: [Int]
    /// The connections since the stall began: all of them, and the most from one client to one node.
    let newConnections, mostConnections: Int
    let lostLeases: Int
    /// A line for each requirement that the run missed. Empty if the run passed.
    private(set) var faults: [String] = []

    /// - Parameters:
    ///   - connections: the number of new connections for each pair of a client and a node.
    ///   - failures: the number of failed calls for each error code.
    init(clients: Int, grants: [Instant], stall: ClosedRange<Instant>, connections: [Int], lostLeases: Int, failures: [String: Int]) {
        let recovery = StallRecovery(grants: grants, stall: stall)
        self.clients = clients
        self.lostLeases = lostLeases
        rateBefore = recovery.rateBefore
        rateAfter = recovery.rateAfter
        grantsBySecond = (0..<StallRecovery.limit.wholeMilliseconds / 1_000).map { second in
            let start = stall.upperBound + .seconds(second)
            let end = start + .seconds(1)
            return grants.count { $0 >= start && $0 < end }
        }
        newConnections = connections.reduce(0, +)
        mostConnections = connections.max() ?? 0

        if let fault = recovery.fault { faults.append(fault) }
        if mostConnections > Self.allowedConnections {
            faults.append("a client made \(mostConnections) new connections to a node; \(Self.allowedConnections) are allowed")
        }
        if lostLeases > 0 { faults.append("no lease may be lost") }
        faults += failures.sorted { $0.key < $1.key }.map { "calls that failed as \($0.key): \($0.value)" }
    }

    var text: String {
        let lines = [
            "Locks per second with \(clients) clients: \(rateBefore) before the stall, \(rateAfter) after it",
            "Locks in each second after the stall: \(grantsBySecond.map { String($0) }.joined(separator: " "))",
            "New connections: \(newConnections) in all, at most \(mostConnections) from one client to one node",
            "Lost leases: \(lostLeases)",
        ]
        return (lines + faults).joined(separator: "\n")
    }
}
