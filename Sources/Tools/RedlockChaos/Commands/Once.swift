import ArgumentParser
import CommandOutput
import Foundation
import RedisServers

struct Once: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Race several processes for one lock, and count the winners.",
        usage: "redlock-chaos once [<options>]",
        discussion: """
            In each round, every process calls tryAcquire once, as if it had just started. Exactly one process must acquire the lock. No \
            process may be told "contended" if nobody holds the lock.

            Some options accept a comma-separated list. Each combination of their values is a case, which runs on its own servers. Some \
            of those servers may be dead or frozen.

            A frozen server keeps its connections open but never responds. With one of three servers frozen, every tie depends on the \
            missing vote:
              redlock-chaos once --nodes 3 --dead 0 --frozen 1 --connected

            With --round-trip, each server is in its own simulated region, and each process runs in one of those regions:
              redlock-chaos once --nodes 3 --processes 3 --dead 0,1 \\
                  --round-trip 30,80,150 --connected

            EXIT STATUS
              0   Every round passed.
              1   A round failed.
              2   The harness failed.
              3   --limit was reached before all rounds had run.
              64  Invalid usage.
            \(HelpList.signalStatus)
            """)

    @Option("The numbers of competing processes", each: 1...64)
    var processes = [2, 3, 5, 10]

    @Option("The numbers of dead servers", each: 0...4)
    var dead = [0, 1, 2]

    @Option("The numbers of frozen servers, in addition to the dead ones", each: 0...4)
    var frozen = [0]

    @Option("The round-trip times between regions, in milliseconds", each: 0...2_000)
    var roundTrip = [0]

    @Option("The number of servers", 1...9)
    var nodes = 5

    @Option("The number of rounds per case", 1...1_000_000_000)
    var rounds = 100

    @Option("The time limit per case", .upToADay, valueName: "duration")
    var limit = Duration.seconds(900)

    @Flag(help: "Keep the clients connected between rounds, as in a service.")
    var connected = false

    @Flag(help: "Print one line of JSON per case.")
    var json = false

    func validate() throws {
        if dead.contains(where: { $0 > (nodes - 1) / 2 }) { throw ValidationError("--dead must leave a majority of the servers") }
        if (dead.max() ?? 0) + (frozen.max() ?? 0) > (nodes - 1) / 2 {
            throw ValidationError("--dead and --frozen together must leave a majority of the servers; try --dead 0")
        }
    }

    private var cases: [OnceResult] {
        roundTrip.flatMap { roundTrip in
            dead.flatMap { dead in
                frozen.flatMap { frozen in processes.map { OnceResult(processes: $0, dead: dead, frozen: frozen, roundTripMs: roundTrip) } }
            }
        }
    }

    func run() async throws {
        let progress = ProgressLine()
        var results: [OnceResult] = []
        var failure: (any Error)?
        for var result in cases where failure == nil && !Interruption.hasCome {
            do { try await play(&result, progress) } catch { failure = Interruption.hasCome ? nil : error }
            if result.rounds == 0, failure != nil || Interruption.hasCome { break }
            results.append(result)
            if json { print(result.json(snakeCase: true)) }
            fflush(nil)
        }
        progress.end()
        if let failure { progress.fail("\(failure)") }
        if !json, !results.isEmpty { print(OnceResult.text(results)) }
        let isComplete = results.count == cases.count && results.allSatisfy { $0.rounds == rounds }
        let isCutShort = !isComplete && Interruption.hasCome
        let code: Int32 =
            if !results.allSatisfy(\.wrong.isEmpty) { 1 } else if failure != nil { 2 } else if isComplete || isCutShort { 0 } else { 3 }
        try Interruption.end(with: ExitCode(code), isCutShort: isCutShort)
    }

    /// Runs all rounds of one case on fresh servers, and adds their outcomes to `result`, which keeps them if the harness fails.
    private func play(_ result: inout OnceResult, _ progress: ProgressLine) async throws {
        try OpenFiles.require()
        let empty = result
        let (played, outcome) = try await withRedisFleet(nodes) { fleet in
            for server in fleet.servers { try await server.admit() }
            for server in fleet.servers.prefix(empty.dead) { await server.kill() }
            let regions = try await OnceRegions(for: empty, on: fleet)
            var played = empty
            let outcome = Result { try play(&played, on: fleet, in: regions, progress) }
            await regions.stop()
            return (played, outcome)
        }
        result = played
        try outcome.get()
    }

    private func play(_ result: inout OnceResult, on fleet: RedisFleet, in regions: OnceRegions, _ progress: ProgressLine) throws {
        let clients = try OnceClients(arguments: regions.urls.map { (connected ? ["--connected"] : []) + $0 })
        defer { clients.end() }
        _ = try clients.play("first")
        // Pause the servers after the warm-up round, so that long-lived clients already have connections to them.
        for server in fleet.servers.suffix(result.frozen) { server.pause() }
        let start = ContinuousClock.now
        while result.rounds < rounds, .now - start < limit, !Interruption.hasCome {
            result.add(try clients.play("round-\(result.rounds)"), after: .now - start)
            progress.show(
                "\(result.circumstances): round \(result.rounds) of \(rounds), \(result.wrong.count) wrong",
                atMostEvery: .milliseconds(200))
        }
    }
}

extension Option where Value == [Int] {
    /// Creates an option that takes comma-separated numbers, such as `2,3,5`, each within `limits`.
    fileprivate init(wrappedValue: [Int], _ help: String, each limits: ClosedRange<Int>) {
        let numbers = wrappedValue.map(String.init).joined(separator: ",")
        let read: @Sendable (String) throws -> [Int] = { text in
            try text.split(separator: ",", omittingEmptySubsequences: false).map { try limits.read(String($0)) }
        }
        self.init(
            wrappedValue: wrappedValue, parsing: .unconditional,
            help: ArgumentHelp("\(help) (each \(limits.words)). (default: \(numbers))", valueName: "numbers"), transform: read)
    }
}
