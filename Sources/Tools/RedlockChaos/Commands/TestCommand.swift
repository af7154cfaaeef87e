import ArgumentParser
import CommandOutput
import RedisServers
import RedlockCore

struct TestCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "test",
        abstract: "Run copies of your service under faults, then check its data.",
        usage: "redlock-chaos test [<options>] --check <command> -- <command> ...",
        discussion: """
            A run has four steps:
              1. The harness starts Redis servers on free local ports, and several copies
                 of your command. Each copy connects through its own proxies.
              2. After the first lock is acquired, the harness suspends lock holders and
                 delays their requests. It then injects random faults chosen by the seed.
              3. The harness undoes all faults, and waits for a copy to acquire a lock.
              4. The harness stops the copies with SIGTERM, and runs your check.

            A copy that exits with status 0 is restarted. A `redlock run` whose lock was lost or unavailable is restarted too. Any other \
            exit counts as a crash. If a script starts your service, use `exec`, because the harness only sees the script's exit status.

            Take the nodes from REDLOCK_NODES, and not from --config or --node. Under the harness, `redlock` and the library refuse all \
            other nodes, and the verdict is unknown. Other libraries, and programs that clear their environment, aren't stopped.

            ENVIRONMENT
            The copies inherit your environment without its REDLOCK_ variables, and receive the following. The check receives the last \
            two.
              REDLOCK_NODES    The node URLs, separated by commas
              REDLOCK_MAX_TTL  The longest TTL that a lock may have
              REDLOCK_PREFIX   The key prefix (only with --kind)
              SWIFT_BACKTRACE  enable=no, so that a crash is detected immediately
              CHAOS_NODES      The URLs without credentials or options, for other libraries
              CHAOS_PROCESS    The copy's number, starting at 1
              CHAOS_FOLDER     An empty folder that all copies share
              CHAOS_STORAGE    The URL of an empty Redis server, or of --storage

            FAULTS
            --nemesis accepts these faults: \(ServicePlan.faultNames(for: nil).joined(separator: ", ")).

            holder-pause suspends a copy that holds a lock, until another copy acquires that lock.

            late-write also delays one of the suspended copy's requests to CHAOS_STORAGE. The request arrives after later holders have \
            written, or just before they write, which exposes a missing or incorrect fence. Without --duration, late-write tries each of \
            a holder's requests in turn, for up to \(LateWriteTime.limit.components.seconds / 60) minutes in total.

            `redlock-chaos help run` describes the other faults. With --kind, the node and network faults are replaced by the faults in \
            `redlock-chaos help failover`, except those that violate an assumption.

            OUTPUT
            In the report folder, \(Transcript.fileName) merges the output of the copies with the faults, and verdict.json contains the \
            verdict. --json prints the same keys as `redlock-chaos run`, with null for the counts that only your service knows. The \
            additional key `locks` shows what was tested for each lock.

            EXIT STATUS
              0   Valid: the check passed.
              1   Broken: the check failed, a copy crashed or hung, or locking didn't
                  resume.
              2   The harness failed, the database went down, the check hung or couldn't
                  be run, or the report couldn't be written.
              3   Unknown, for example because no copy acquired a lock, or a signal ended
                  the run.
              64  Invalid usage.
            """)

    @Option(help: ArgumentHelp("A shell command that exits with 0 if your service's data is correct.", valueName: "command"))
    var check: String

    @Option(help: ArgumentHelp("Your own test database, already running. Copies reach it through proxies.", valueName: "url"))
    var storage: String?

    @Option("The number of copies to run", 1...64)
    var processes = 3

    @Option("The number of standalone nodes, 5 by default", 1...9)
    var nodes: Int?

    @Option(help: "Use a failover-capable node instead of standalone nodes. Requires Redis 7 or Valkey.")
    var kind: FailoverPlan.Kind?

    @Option(
        "How long to inject random faults, \(ServicePlan.defaultDuration.argument) by default. If you set it, it also limits "
            + "late-write, so a short value can leave fencing untested", .upToADay, valueName: "duration")
    var duration: Duration?

    @Option(
        "The longest TTL, which also scales the faults. The default is 2s. With --kind, the default and minimum is 4s",
        .milliseconds(100) ... .seconds(3_600), valueName: "duration")
    var maxTtl: Duration?

    @Option(help: "The faults to inject: all, none, or a comma-separated list.")
    var nemesis = "all"

    @Flag(help: "Expect a copy to hold a lock for as long as it runs. That copy is suspended at the end, to test the takeover.")
    var leader = false

    @Option(
        "How long to wait for each of these: the first lock, a new lock after the faults, the copies' exit, and the check", .upToADay,
        valueName: "duration")
    var timeout = ServicePlan.defaultTimeout

    @OptionGroup var server: ServerOption

    @Option("The seed that selects the faults, random by default", 0...UInt64.max)
    var seed: UInt64?

    @OptionGroup var output: ReportOptions

    @Argument(parsing: .postTerminator, help: "Your service and its arguments.")
    var command: [String] = []

    func validate() throws {
        guard let program = command.first else { throw ValidationError("the command is missing; write it after --, as in -- ./my-service") }
        if check.allSatisfy(\.isWhitespace) { throw ValidationError("--check is empty; write a command") }
        // Anything but a plain path is left to the shell.
        let isCheckPath = check.contains("/") && check.allSatisfy { $0.isLetter || $0.isNumber || "-_./".contains($0) }
        for name in [program] + (isCheckPath ? [check] : []) where (try? Program(name)) == nil {
            // In CI this usually means that a build has failed, and the previous build's verdict must not pass for this one's.
            if let report = output.report { try? ReportFolder(report).clear() }
            if let fault = SecretArguments.assignmentFault(ofProgram: name) { throw ValidationError(fault) }
            throw ValidationError("\(Escaping.name(name)) was not found, or is not executable; write a program in PATH, or its path")
        }
        if (try? Program(check)) == nil, (try? Program("./\(check)")) != nil {
            // Two shells read it: the user's, and the one that runs the check.
            throw ValidationError("--check is not in PATH; write \(Quoting.shellWord(Quoting.shellWord("./\(check)")))")
        }
        if kind != nil, nodes != nil { throw ValidationError("--kind decides the nodes; leave out --nodes") }
        if kind != nil, let maxTtl, maxTtl < FailoverPlan.smallestMaxTTL {
            throw ValidationError("with --kind, --max-ttl must be at least \(FailoverPlan.smallestMaxTTL.argument)")
        }
        _ = try chosenFaults()
        _ = try storageURL()
    }

    func run() async throws {
        let (plan, service) = try plans()
        try await output.runAndReport(pointingTo: Transcript.fileName, as: "output and faults") {
            await ServiceRun.run(plan, service, screen: $0)
        }
    }

    func plans() throws -> (run: RunPlan, service: ServicePlan) {
        let names = try chosenFaults()
        var service = ServicePlan(command: command, check: check, hasLeader: leader, timeout: timeout, server: server.program)
        service.givenDuration = duration
        service.freezesHolders = names.contains(FaultKind.holderPauseName)
        service.makesLateWrites = names.contains(LateWrites.name)
        service.storage = try storageURL()
        service.failover = kind.map { FailoverPlan($0, faults: names.compactMap(FailoverFault.init(rawValue:))) }
        service.failover?.server = server.program
        var plan = RunPlan(folder: output.folder)
        plan.service = service
        plan.nodes = kind == nil ? nodes ?? plan.nodes : 0
        plan.clients = processes
        plan.duration = duration ?? ServicePlan.defaultDuration
        plan.maxTTL = maxTtl ?? (kind == nil ? ServicePlan.defaultMaxTTL : FailoverPlan.smallestMaxTTL)
        plan.ttl = plan.maxTTL
        plan.faults = ((kind == nil ? ServicePlan.plainFaults : []) + ServicePlan.copyFaults).filter { names.contains($0.name) }
        plan.faultText = nemesis
        plan.seed = seed ?? .random(in: 1...999_999)
        return (plan, service)
    }

    /// `--storage` is parsed here, because ArgumentParser would repeat an invalid value with its password.
    private func storageURL() throws -> StorageURL? {
        guard let storage else { return nil }
        do { return try StorageURL(storage) } catch { throw ValidationError("\(error)") }
    }

    private func chosenFaults() throws -> [String] {
        let known = ServicePlan.faultNames(for: kind)
        if nemesis == "all" { return known }
        if nemesis == "none" { return [] }
        let names = nemesis.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
        if let name = names.first(where: { !known.contains($0) }) {
            throw ValidationError(
                "there is no fault \(Quoting.inMessage(name)); write all, none, or some of \(known.joined(separator: ", "))")
        }
        return names
    }
}
