import ArgumentParser
import CommandOutput

struct Run: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Test the library on real servers under faults, and check every guarantee.",
        usage: "redlock-chaos run [<options>]",
        discussion: """
            Starts Redis servers on free local ports, and client processes that acquire locks and update a fenced data store. The seed \
            determines which faults occur, and when. At the end, the harness undoes all faults, requires every lock to be granted again, \
            and checks the history of all clients.

            Faults that Redlock must tolerate (--nemesis within):
            \(list(FaultKind.withinThePromise))

            Faults that violate an assumption (--nemesis outside). Two clients may then hold the same lock, but the fenced data store \
            must stay correct:
            \(list(FaultKind.outsideThePromise))

            Faults during which the harness holds a lock that another client wants (--nemesis watched). These run one at a time:
            \(list(FaultKind.watched))

            Faults that make servers return errors while clients hold and wait for every type of lock (--nemesis refusals). These also \
            run one at a time. After each one, an available lock must be granted within 3 seconds:
            \(list(FaultKind.refusals))

            \(HelpList.statusesOfRun)
            """)

    private static func list(_ faults: [FaultKind]) -> String { HelpList.text(faults.map { ($0.name, $0.summary) }) }

    @Option("The number of nodes", 1...9)
    var nodes = 5

    @Option("The number of client processes", 1...64)
    var clients = 8

    @Option("The number of resources to lock", 1...100)
    var resources = 3

    @Option("How long to inject faults, excluding startup and the final checks", .upToADay, valueName: "duration")
    var duration = Duration.seconds(60)

    @Option(help: "The faults to inject: all, within, outside, watched, refusals, none, or a comma-separated list.")
    var nemesis = "within"

    @Option("The seed for the faults and the clients' actions, random by default", 0...UInt64.max)
    var seed: UInt64?

    @OptionGroup var options: RunOptions

    @Flag(help: "Stop as soon as a violation is detected.")
    var stopAtViolation = false

    @Flag(help: .hidden)
    var noQuarantine = false

    func validate() throws {
        do { _ = try FaultKind.named(nemesis) } catch { throw ValidationError(error.description) }
    }

    func run() async throws {
        var plan = try options.plan(nemesis, duration, seed: seed ?? .random(in: 1...999_999), folder: options.output.folder)
        plan.nodes = nodes
        plan.clients = clients
        plan.resources = resources
        plan.quarantine = !noQuarantine
        plan.stopsAtViolation = stopAtViolation
        try await options.output.runAndReport(plan)
    }
}
