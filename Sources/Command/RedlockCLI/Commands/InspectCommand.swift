import ArgumentParser
import CommandOutput
import Redlock

struct InspectCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect",
        abstract: "Show who holds a lock, as each node sees it.",
        usage: "redlock inspect RESOURCE... [OPTIONS]",
        discussion: """
            Asks all nodes at once, and changes no lock. Like any client, it records a new primary of a node that \
            fails over, which can start that node's failover pause. The verdict is one of these:

              held         a quorum of the nodes stores the same holder
              free         no node stores a holder, and enough nodes answered to be sure
              split        some nodes store holders, but no holder has a quorum
              paused       nodes that restarted or failed over may have forgotten the
                           lock; "probably held" if a quorum stores it. In JSON, both
                           are quarantined
              unknown      too many nodes cannot be read

            A lock that was released within its --at-least or --once-per is in its cooldown: nobody holds it, and \
            nobody can take it. Its verdict is held, and its holder is "cooldown".

            VOTE is "no" for a paused node, with the time that is left. TTL is the time until the node deletes the \
            lock; the holder extends it, or stops a little earlier. Only the beginning of a lock's token is shown. \
            Holders, readers and waiting clients are shown by name if they have one. A client that has died is shown \
            until its ttl is over, or for 2 s if it only waited. A reader that has ended is shown until its --at-least \
            is over.

            The age of the last fencing token is the age of the lock, if its holder has a token. For the first locks \
            of a set that had to wait, it is too low.

            For the name of a semaphore in use, the command shows who holds its permits, and who waits. The nodes \
            know its limit only while a client waits. --permits also shows the free permits, and says so if the \
            clients have another limit.

            EXAMPLES
              redlock inspect orders/42
              redlock inspect reports --permits 3
              redlock inspect --json orders/42 orders/43 | jq -r '.locks[].verdict'

            JSON
              verdict      known, or unknown if that is the verdict of a lock
              quorum       how many nodes hold a lock together
              counts       locks, and how many there are of each verdict
              locks        for each: resource, key, verdict, kind, detail, holder,
                           holder_name, held_by (how many nodes), ttl_ms, fencing_token,
                           fencing_age_ms, sharing, sharing_names, waiting,
                           waiting_names, waiters (name, and wants: read or write),
                           nodes, and in its cooldown also cooldown (true) and ran_at;
                           for the lock of a scheduled job also job, as in redlock jobs
              kind         exclusive, shared, cooldown, foreign (another program's key)
                           or semaphore. A semaphore has permits_taken, and its verdict
                           is that of the plain lock with its name
              semaphores   for each: resource, waiting, waiting_names, limits (of those
                           who wait), permits (the taken ones, like locks), and
                           limit_differs (true) if the keys contradict --permits
              nodes        for each: node, state, holder, holder_name, ttl_ms,
                           fencing_token, quarantine_ms, type, reason
              The state is held, free, wrong_type, unreachable or unfit. Keys without a
              value are left out.

            EXIT STATUS
              0   the verdict is known           69  a verdict is "unknown"
              64  wrong usage                    74  the output could not be written
            """)

    @Argument(help: ArgumentHelp("The locks to look at.", valueName: "resource"))
    var resources: [String]

    @Option("Look at each permit of a semaphore that has this many", SemaphoreNames.permitCounts)
    var permits: Int?

    @Flag(help: "Print JSON.") var json = false
    @OptionGroup(title: "Nodes") var nodes: NodeOptions

    func run() async throws {
        let deployment = try nodes.deployment()
        await deployment.warnOfOtherVoters()
        for resource in resources { try ResourceName.validate(resource, prefix: deployment.prefix) }
        let names = Self.locks(of: resources, permits: permits)
        let connections = NodeConnections(deployment)
        var locks = await connections.locks(names, .everything).map { InspectedLock(lock: $0, nodes: deployment.nodes) }
        for index in locks.indices where permits == nil && !locks[index].lock.hasValue {
            locks[index] = await interpret(locks[index], on: connections)
        }
        var survey = JobSurvey(connections)
        let jobs = await survey.read(names)
        for (index, job) in jobs.enumerated() where survey.isComplete && job.record != nil {
            locks[index].job = JobRow(job, template: deployment.commandTemplate)
        }
        var semaphores: [SemaphoreReading] = []
        for name in resources where permits != nil { semaphores.append(await connections.semaphore(name) ?? SemaphoreReading(name, [])) }
        let inspection = InspectReport(locks, quorum: deployment.quorum, stated: permits.map { ($0, semaphores) })
        try StandardOutput.write(inspection, json: json)
        if inspection.verdict == .unknown { throw ExitCode(ExitStatus.unavailable) }
    }

    /// Keeps an operator from reading "free" of a name that means something else: a semaphore, a name as a table has shown it, or a
    /// pattern.
    private func interpret(_ unused: InspectedLock, on connections: NodeConnections) async -> InspectedLock {
        let name = unused.lock.resource
        var result = unused
        result.semaphore = await connections.semaphore(name)
        // Programs pass names verbatim.
        guard result.semaphore == nil, !json, unused.lock.verdict == .free else { return result }
        if let listed = await Self.lock(listedAs: name, on: connections) { return InspectedLock(lock: listed, nodes: unused.nodes) }
        if ResourceName.looksLikePattern(name) { result.listCommand = connections.deployment.commandTemplate.command("list", name) }
        return result
    }

    /// The lock that is shown as `text`, if that is a quoted, escaped or shortened name. Nil if there is none, or several.
    private static func lock(listedAs text: String, on connections: NodeConnections) async -> LockReading? {
        let locks = await ListedLock.all(shownAs: text, on: connections)
        guard let lock = locks.first else { return nil }
        let deployment = connections.deployment
        guard locks.count == 1 else {
            let list = deployment.commandTemplate.command("list")
            StandardError.log("\(locks.count) other locks are shown under this name; \(list) shows whole names")
            return nil
        }
        return await connections.locks(at: [lock.key], .everything).locks.first
    }

    /// The names of the locks behind these resources. A semaphore has one for each permit.
    static func locks(of resources: [String], permits: Int?) -> [String] {
        permits.map { permits in resources.flatMap { name in (0..<permits).map { SemaphoreNames.permit($0, of: name) } } } ?? resources
    }
}
