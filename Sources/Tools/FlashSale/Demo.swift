import ArgumentParser
import Foundation

/// The `demo` subcommand. The servers and buyer processes that it starts end with this process, however it ends.
struct Demo: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Sell ten tickets to fifty buyers, twice.",
        discussion: """
            Starts five lock nodes and a database for the shop on this machine, and ends them again.

            Exit codes: 0 exactly ten tickets were sold under the lock and forty buyers turned away; 1 anything else; 2 the demo failed.
            """)

    // Accepted for compatibility, and ignored: the demo starts its own servers.
    @Option(help: .hidden) var cluster: String?
    @Option(help: .hidden) var dir: String?
    @Option(help: .hidden) var shop: String?

    func run() async throws {
        let isRight: Bool
        do { isRight = try await Conductor().run() } catch {
            try? FileHandle.standardError.write(contentsOf: Data("FlashSale: the demo failed: \(error)\n".utf8))
            throw ExitCode(2)
        }
        if !isRight { throw ExitCode(1) }
    }
}
