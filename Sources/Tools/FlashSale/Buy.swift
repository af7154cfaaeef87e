import ArgumentParser
import CommandOutput
import Foundation
import Redlock

/// The hidden `buy` subcommand: one process with ten buyers. The demo starts five, like five instances of a service.
struct Buy: AsyncParsableCommand {
    static let configuration = CommandConfiguration(abstract: "One process of buyers; started by demo.", shouldDisplay: false)

    @Option(help: "The shop's database.")
    var shop: String

    @Option("Which of the processes this is", 1...Sale.processes)
    var process = 1

    @Flag(help: "Buy under the lock.")
    var locked = false

    func run() async throws {
        let shop = try await RedisFencingGuard(shop)
        let nodes = ProcessInfo.processInfo.environment["REDLOCK_NODES"]?.split(separator: ",").map(String.init) ?? []
        let redlock = locked ? try Redlock(configuration: Sale.lockConfiguration(nodes)) : nil

        Sale.Outcome.ready.report()
        _ = StandardInput.nextLine()  // The conductor opens the shop for all processes at once.
        await withDiscardingTaskGroup { group in
            for _ in 0..<Sale.buyersPerProcess {
                group.addTask {
                    let buyer = Buyer(at: shop)
                    do {
                        if let redlock { try await buyer.buy(with: redlock) } else { try await buyer.buyWithoutLock() }
                    } catch { buyer.fail("process \(process): \(error)") }
                }
            }
        }
        await redlock?.shutdown()
    }
}
