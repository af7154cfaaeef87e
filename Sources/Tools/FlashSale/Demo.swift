import ArgumentParser
import Foundation

/// The `demo` subcommand. The servers and buyer processes that it starts end with this process, however it ends.
struct Demo: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Sell ten tickets to fifty buyers, twice.",
        discussion: """
            Starts five lock nodes and the shop's database on this machine, and stops them afterward.

            Exits with 0 if the sale with the lock sold exactly ten tickets and turned away forty buyers, with 1 for any other result, and \
            with 2 if the demo itself failed.
            """)

    func run() async throws {
        let isRight: Bool
        do { isRight = try await Conductor().run() } catch {
            try? FileHandle.standardError.write(contentsOf: Data("FlashSale: the demo failed: \(error)\n".utf8))
            throw ExitCode(2)
        }
        if !isRight { throw ExitCode(1) }
    }
}
