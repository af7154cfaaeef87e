import ArgumentParser
import Foundation
import Redlock

/// The example service: a shop that sells ten tickets to fifty buyers, first without a lock and then with one.
///
/// Start reading at ``Buyer``, which takes the lock. ``Conductor`` runs the demo.
@main
struct FlashSale: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "FlashSale",
        abstract: "Fifty buyers compete for ten tickets: first without a lock, then with Redlock while two of five nodes crash.",
        discussion: "Run it with ./cluster.sh demo. The demo starts its own servers, and stops them when it finishes.",
        subcommands: [Demo.self, Buy.self])
}

/// The parameters of the sale, which all its processes share.
enum Sale {
    static let tickets = 10
    static let processes = 5
    static let buyersPerProcess = 10
    static let buyers = processes * buyersPerProcess

    /// The TTL of the lock: how long the nodes keep it if its holder dies.
    static let ttl: Duration = .seconds(2)

    /// The events that a buyer process reports to the conductor, one per line of its standard output.
    enum Outcome: String {
        case ready, sold, failed
        case turnedAway = "turned away"

        func report(_ detail: String = "") { try? FileHandle.standardOutput.write(contentsOf: Data("\(rawValue)\(detail)\n".utf8)) }
    }

    /// The configuration of the Redlock client, which must be the same in all processes.
    static func lockConfiguration(_ nodes: [String]) -> RedlockConfiguration {
        var configuration = RedlockConfiguration(nodes: nodes)
        // The restart quarantine lasts about `maxTTL`, so a small value keeps the demo short. Services can keep the
        // default.
        configuration.maxTTL = ttl
        // Long enough for the last of fifty buyers in the wait queue.
        configuration.waiting = .seconds(60)
        return configuration
    }
}
