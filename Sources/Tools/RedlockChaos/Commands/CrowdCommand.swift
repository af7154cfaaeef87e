import ArgumentParser
import CommandOutput
import Foundation
import RedisServers
import RedlockCore

struct CrowdCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "crowd",
        abstract: "Start many clients simultaneously, and check that each acquires its lock.",
        usage: "redlock-chaos crowd [<options>]",
        discussion: """
            The clients first request different locks, and then all request the same lock. Each client is a separate `redlock run` \
            process, unless you pass --one-process. A busy machine may slow locking down, but must never prevent it.

            The run passes if:
              - every client acquired its locks,
              - the same lock took at most \(CrowdResult.highestRatio) times as long as the different locks, and
              - each client opened at most \(CrowdResult.mostConnections) connections to each node.

            With --stall, the clients run in this process and acquire one lock repeatedly. All servers stop responding once. That run \
            passes if:
              - the lock recovers to half of its previous rate within 10 seconds,
              - no client opened more than \(StallResult.allowedConnections) new connections to a node, and
              - no lease was lost, and no call failed.

            EXIT STATUS
              0   The run passed.
              2   The harness failed.
              3   The run didn't pass.
              64  Invalid usage.
            \(HelpList.signalStatus)
            """)

    @Option("The number of clients", 2...5_000)
    var clients = 300

    @Option("The number of servers", 1...9)
    var nodes = 5

    @Option("How long each client waits for its lock", .upToADay, valueName: "duration")
    var wait = Duration.seconds(180)

    @Option(help: ArgumentHelp("Stall all servers for this long while the lock is contended (1ms to 20s).", valueName: "duration"))
    var stall: Duration?

    @Flag(help: "Run all clients in this process.")
    var oneProcess = false

    @Flag(help: "Connect over TLS.")
    var tls = false

    @Option(help: ArgumentHelp("The redlock executable to test. (default: the one next to redlock-chaos)", valueName: "path"))
    var command: String?

    @Flag(help: "Print JSON instead of text.")
    var json = false

    var program: String {
        command
            ?? URL(filePath: Bundle.main.executablePath ?? CommandLine.arguments[0]).deletingLastPathComponent().appending(path: "redlock")
            .path
    }

    func validate() throws {
        if let stall { return try validate(stall: stall) }
        if oneProcess, clients * nodes > 450 {
            throw ValidationError("--clients times --nodes must be at most 450 with --one-process, because each connection is an open file")
        }
        if oneProcess, command != nil { throw ValidationError("write --one-process or --command, not both") }
        if !oneProcess, !FileManager.default.isExecutableFile(atPath: program) {
            throw ValidationError(
                "there is no command \(Quoting.oneLine(program)); run swift build --product redlock, or write --command PATH")
        }
    }

    private func validate(stall: Duration) throws {
        guard stall >= .milliseconds(1), stall <= .seconds(20) else { throw ValidationError("--stall must be 1ms to 20s") }
        if command != nil { throw ValidationError("write --stall or --command, not both") }
        // A client has two connections to each node, and a third while it replaces one.
        let files = clients * nodes * 3 + 100
        do { try OpenFiles.require(max(files, OpenFiles.usualNeed)) } catch { throw ValidationError(error.description) }
    }

    func run() async throws {
        let progress = ProgressLine()
        let outcome = try await progress.orHarnessFailure { try await Interruption.abandoning { try await measure(progress) } }
        // Part of a measurement says nothing.
        let unknown = json ? ["interrupted": Interruption.signalName].json() : "unknown: the measurement was not finished"
        print(outcome?.report ?? unknown)
        try Interruption.end(with: outcome?.hasPassed == false ? ExitCode(3) : nil, isCutShort: outcome == nil)
    }

    private func measure(_ progress: ProgressLine) async throws -> (report: String, hasPassed: Bool) {
        try await withServers { fleet in
            if let stall {
                let result = try await StalledCrowd(clients: clients, on: fleet, waiting: wait).measure(stall: stall, progress)
                return (json ? result.json(snakeCase: true) : result.text, result.faults.isEmpty)
            }
            let result = CrowdResult(
                clients: clients, differentLocks: try await gather(fleet, together: false, progress),
                oneLock: try await gather(fleet, together: true, progress))
            return (json ? result.json(snakeCase: true) : result.text, result.faults.isEmpty)
        }
    }

    private func withServers<Result: Sendable>(_ body: @Sendable (RedisFleet) async throws -> Result) async throws -> Result {
        let certificate = tls ? try await CertificateAuthority().certificate() : nil
        return try await withRedisFleet(nodes, .init(tls: certificate)) { fleet in
            for server in fleet.servers { try await server.admit() }
            return try await body(fleet)
        }
    }
}
