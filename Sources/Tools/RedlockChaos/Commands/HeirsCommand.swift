import ArgumentParser
import CommandOutput
import RedisServers
import RedlockCore
import RedlockNode

struct HeirsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "heirs",
        abstract: "Check that a new primary skips the failover pause only if no write was lost.",
        usage: "redlock-chaos heirs [<options>]",
        discussion: """
            An heir is a new primary that may vote without waiting for the failover pause. That is only safe if the heir has every write \
            that the old primary acknowledged.

            Each seed starts three servers and applies random operations to them: REPLICAOF in any direction and order, FAILOVER, CLIENT \
            PAUSE WRITE, stalled and broken replication links, small backlogs, and restarts. The seed determines the operations, but not \
            the servers' timing. Requires Redis 7 or Valkey.

            EXIT STATUS
              0   Heirs were accepted, and each had every write.
              1   An heir was missing a write.
              2   The harness failed.
              3   Unknown, because no heir was accepted or a signal ended the run.
              64  Invalid usage.
            """)

    @Option("The number of seeds to run", 1...1_000_000)
    var seeds = 12

    @Option("The first of the consecutive seeds", 0...UInt64(Int64.max))
    var from: UInt64 = 1

    @Option("Run for this many minutes, ignoring --seeds", 0...525_600)
    var minutes: Double?

    @Option("The number of seeds to run in parallel", 1...16)
    var workers = 4

    @OptionGroup var server: ServerOption

    @Flag(name: .customLong("break"), help: "Accept an old primary that has loaded a snapshot, to see what a failure looks like.")
    var isBroken = false

    @Flag(help: "Print JSON instead of text.")
    var json = false

    func run() async throws {
        let progress = ProgressLine()
        let result = try await progress.orHarnessFailure { await search(showing: progress) }
        print(json ? result.json(snakeCase: true) : (result.lines + repetition(of: result)).joined(separator: "\n"))
        if let failure = result.failure { progress.fail("\(failure)") }
        try Interruption.end(with: ExitCode(result.word.exitCode), isCutShort: result.wasInterrupted)
    }

    private func search(showing progress: ProgressLine) async -> HeirSearchResult {
        let deadline = minutes.map { ContinuousClock.now + .seconds($0 * 60) }
        var result = HeirSearchResult()
        while result.falseHeir == nil, result.failure == nil, !Interruption.hasCome {
            guard deadline.map({ .now < $0 }) ?? (result.seeds < seeds) else { break }
            let first = from + UInt64(result.seeds)
            let count = deadline == nil ? min(workers, seeds - result.seeds) : workers
            progress.show("seed \(first), heirs so far: \(result.accepted.withAllWrites)")
            let results = await concurrently(Array(first..<first + UInt64(count))) { [program = server.program, isBroken] seed in
                await HeirSearch.run(seed: seed, program: program, ignoring: isBroken ? .possibleSnapshot : nil)
            }
            for next in results { result.add(next) }
        }
        result.wasInterrupted = Interruption.hasCome
        return result
    }

    private func repetition(of result: HeirSearchResult) -> [String] {
        guard let seed = result.falseHeir?.seed else { return [] }
        return [
            "repeat: redlock-chaos heirs --from \(seed) --seeds 1 --server \(Quoting.shellWord(server.program))\(isBroken ? " --break" : "")"
        ]
    }
}
