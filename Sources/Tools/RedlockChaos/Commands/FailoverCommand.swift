import ArgumentParser
import CommandOutput
import RedisServers

struct FailoverCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "failover",
        abstract: "Fail real servers over under load, check every promise, and measure the pauses.",
        discussion: """
            Starts one node of the chosen kind: a primary and a replica behind one address, a primary and two replicas with three \
            Sentinels, or a Cluster of six servers, which with `voters` is three nodes. Client processes use exclusive locks, shared locks and permits on it, and run jobs. There must be \
            no second holder, no falling fencing token and no repeated run without a cause, and locks and jobs must come back by themselves after every fault. A fault's pause is \
            the longest time in which a client that tries all the time got no lock. Needs Redis 7 or Valkey.

            Faults, which come one after the other:
            \(HelpList.text(FailoverFault.allCases.map { ($0.rawValue, $0.summary) }))

            migration and move need a Cluster, reshard needs voters, and resync needs Sentinels. Voters have no move and no flush. move is skipped where no server can listen on \
            \(RedisServer.secondHost), as on macOS. flush breaks an assumption, so a second holder right after it is not counted. \
            stale-address needs a single address and comes only if you name it: the address then leads to the former primary for longer \
            than --delay, so the run must find two holders.

            Exit codes: 0 every promise was kept; 1 a promise was broken; 2 the harness itself failed; 3 unknown, for \
            example because the run was interrupted or the machine was too busy; 64 wrong usage.
            """)

    @Option(help: "How clients find the primary.")
    var kind: FailoverPlan.Kind

    @Option(help: ArgumentHelp("Which faults, separated by commas; all that apply if not given.", valueName: "names"))
    var faults: String?

    @Option("How long new rounds of the faults begin. The first round is always made", .upToADay, valueName: "duration")
    var duration = Duration.seconds(60)

    @Option("How many client processes work, beside two that look for lost locks", 1...64)
    var clients = FailoverPlan.defaultWorkers

    @Option(
        name: .customLong("max-ttl"), "The longest ttl, on which the pause depends", FailoverPlan.smallestMaxTTL ... .seconds(3_600),
        valueName: "duration")
    var maxTTL = FailoverPlan.smallestMaxTTL

    @Option("For a single address, the value of ?failover= in the clients' URL", .seconds(1) ... .seconds(3_600), valueName: "duration")
    var delay = FailoverPlan.defaultDelay

    @Flag(help: "Encrypt all connections to and between the node's servers and Sentinels. Needs openssl.")
    var tls = false

    @Flag(
        help: """
            Count it as a broken promise if planned, upgrade or reshard, or with voters kill, freeze or partition, stops locks for over \
            \(FailoverFault.target.text) or costs a holder its lock. Needs a machine that is otherwise idle.
            """)
    var strict = false

    @OptionGroup var server: ServerOption

    @Option("Decides what the clients do. Drawn if not given", 0...UInt64.max)
    var seed: UInt64?

    @OptionGroup var output: ReportOptions

    func validate() throws { _ = try chosenFaults() }

    func run() async throws {
        var failover = FailoverPlan(kind, faults: try chosenFaults(), delay: delay)
        failover.usesTLS = tls
        failover.isStrict = strict
        failover.server = server.program
        var plan = RunPlan(failover, workers: clients, folder: output.folder)
        plan.duration = duration
        plan.maxTTL = maxTTL
        plan.seed = seed ?? .random(in: 1...999_999)
        try await output.runAndReport(plan)
    }

    private func chosenFaults() throws -> [FailoverFault]? {
        try faults?.split(separator: ",", omittingEmptySubsequences: false).map { name in
            if let fault = FailoverFault(rawValue: String(name)), fault.applies(to: kind) { return fault }
            let names = FailoverFault.allCases.filter { $0.applies(to: kind) }.map(\.rawValue).joined(separator: ", ")
            throw ValidationError("--kind \(kind.rawValue) has no fault \"\(name)\"; write some of \(names)")
        }
    }
}
