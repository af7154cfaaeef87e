import CommandOutput
import Foundation
import RedisServers

/// Runs the demo: sells the tickets without a lock, and then with Redlock while two nodes are killed and restarted.
struct Conductor: Sendable {
    /// Something that is done to nodes 2 and 4 during the sale. Five nodes tolerate the loss of two, and no more.
    private struct NodeEvent {
        /// The event happens when this many tickets are sold.
        let ticketsSold: Int
        let description: String
        let apply: @Sendable (RedisServer) async throws -> Void
    }

    private static let nodeEvents = [
        NodeEvent(ticketsSold: 3, description: "killed") { await $0.kill() },
        NodeEvent(ticketsSold: 7, description: "started again") { try await $0.restart() },
    ]

    private let terminal = Terminal.output
    private let progress = ProgressLine(on: .output)
    private let nodes: RedisFleet
    private let monitor: NodeMonitor
    /// The shop's database.
    private let shop: RedisServer

    init() async throws {
        nodes = try await RedisFleet.start(5)
        for node in nodes.servers { try await node.admit() }
        monitor = try NodeMonitor(nodes.urls)
        shop = try await RedisServer.start()
    }

    /// Runs both sales. Returns whether the lock worked: every ticket was sold exactly once, and every buyer was
    /// served.
    func run() async throws -> Bool {
        defer { progress.end() }
        say("\n" + terminal.styled("\(Sale.tickets) tickets, \(Sale.buyers) buyers in \(Sale.processes) processes", .bold))
        say("Each buyer reads the stock, pays, and writes back one ticket less.")

        say("\n" + terminal.styled("1. Without a lock", .bold))
        let unlocked = try await sell(locked: false)

        say("\n" + terminal.styled("2. With Redlock, while 2 of 5 nodes die", .bold))
        say("  Only the buyer that holds the lock \"tickets\" may read and write. A lock needs the votes of 3 nodes.")
        let locked = try await sell(locked: true)

        var table = Table("", .right("sold"), .right("too many"), .right("turned away"))
        for (name, outcomes) in [("without a lock", unlocked), ("with Redlock", locked)] {
            let sold = outcomes.count(.sold)
            table.add(name, "\(sold)", "\(max(sold - Sale.tickets, 0))", "\(outcomes.count(.turnedAway))")
        }
        for line in [""] + table.lines() { say(line) }
        for line in locked where line.hasPrefix(Sale.Outcome.failed.rawValue) { say("\(line)") }
        return locked.count(.sold) == Sale.tickets && locked.count(.turnedAway) == Sale.buyers - Sale.tickets
    }

    private func say(_ line: String) { progress.say(line) }

    /// Runs one sale, and shows its progress until every buyer is served. Returns the lines that the buyers reported.
    private func sell(locked: Bool) async throws -> [Substring] {
        try await shop.perform("FLUSHALL")
        try await shop.perform("SET", "stock", "\(Sale.tickets)")
        let log = "\(shop.directoryPath)/buyers-\(locked ? "with" : "without")-lock.log"
        let buyers = try await startBuyers(locked: locked, log: log)
        for process in buyers { process.tell("open") }

        let opening = ContinuousClock.now
        var pendingEvents = locked ? Self.nodeEvents : []
        var previousStates = try await monitor.states()
        while true {
            let outcomes = try await poll(buyers, log: log)
            let states = try await monitor.states()
            let time = "  " + String(format: "%4.1f s  ", (.now - opening) / .seconds(1))
            for (index, state) in states.enumerated() where locked && state != previousStates[index] {
                say("\(time)node \(index + 1) \(state.rawValue)")
            }
            previousStates = states

            let sold = outcomes.count(.sold)
            let isOver = sold + outcomes.count(.turnedAway) + outcomes.count(.failed) >= Sale.buyers
            while let event = pendingEvents.first, sold >= event.ticketsSold || isOver {
                pendingEvents.removeFirst()
                say("\(time)\(event.ticketsSold) tickets are sold: nodes 2 and 4 are \(event.description)")
                for node in [nodes[1], nodes[3]] { try await event.apply(node) }
            }

            let status = time + progressBar(outcomes)
            if isOver {
                progress.end()
                say(status)
                for process in buyers { _ = await process.waitUntilGone(seconds: nil) }
                return outcomes
            }
            progress.show(status)
        }
    }

    /// Starts the buyer processes, and waits until all of them are ready for the shop to open.
    private func startBuyers(locked: Bool, log: String) async throws -> [GuardedProcess] {
        let buyers = try (1...Sale.processes).map { number in
            try GuardedProcess(
                Bundle.main.executablePath ?? CommandLine.arguments[0],
                ["buy", "--shop", shop.url, "--process", "\(number)"] + (locked ? ["--locked"] : []),
                variables: ["REDLOCK_NODES": nodes.urls.joined(separator: ",")], log: log)
        }
        while try await poll(buyers, log: log).count(.ready) < Sale.processes {}
        return buyers
    }

    /// A bar of the sold tickets, which turns red if too many are sold, and the counts so far.
    private func progressBar(_ outcomes: [Substring]) -> String {
        let sold = outcomes.count(.sold)
        let bar = String(repeating: "■", count: min(sold, Sale.tickets)).padded(to: Sale.tickets)
        return "\(terminal.styled(bar, sold > Sale.tickets ? .red : .green))  "
            + "\(sold) of \(Sale.tickets) sold, \(outcomes.count(.turnedAway)) turned away"
    }

    /// Sleeps briefly, and returns all lines that the buyers have reported. Throws if a buyer process has failed.
    private func poll(_ buyers: [GuardedProcess], log: String) async throws -> [Substring] {
        try await Task.sleep(for: .milliseconds(40))
        let text = (try? String(contentsOfFile: log, encoding: .utf8)) ?? ""
        guard buyers.allSatisfy({ $0.isRunning || $0.exitCode == 0 }) else { throw ToolFailure("a process of buyers ended\n\(text)") }
        return text.split(separator: "\n")
    }
}

extension [Substring] {
    fileprivate func count(_ outcome: Sale.Outcome) -> Int { count { $0.hasPrefix(outcome.rawValue) } }
}
