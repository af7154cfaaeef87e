import ArgumentParser
import CommandOutput
import Redlock

struct InspectCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect",
        abstract: "Show who holds a lock, as each node sees it.",
        usage: "redlock inspect RESOURCE... [OPTIONS]",
        discussion: """
            Queries all nodes concurrently, and reports one of these verdicts for each lock:

              held         a quorum of nodes stores the same holder
              free         no node stores a holder, and enough nodes responded to be sure
              split        some nodes store a holder, but no holder has a quorum
              paused       nodes have restarted, failed over, evicted keys or been
                           flushed, and may have forgotten the lock. After a restart or
                           a failover, it is shown as "probably held" if a quorum still
                           stores it. In JSON, the verdict is quarantined in both cases
              unknown      too few nodes could be read

            A lock that is released before its --at-least or --once-per time has passed is in a cooldown: nobody holds it, but nobody can \
            acquire it. Its verdict is held, and its holder is "cooldown".

            For a paused node, VOTE shows "no" and the remaining time. TTL is the time until the key expires on that node. Before then, \
            the holder either renews the lock or stops its work. Lock tokens are truncated.

            Holders, readers and waiters are shown by name if they have one. A crashed holder is listed until its TTL expires, and a \
            crashed waiter for 2 s. A reader that has finished is listed until its --at-least time has passed.

            If the holder has a fencing token, the token's age shows how long the lock has been held. If a holder of multiple locks had to \
            wait for some of them, it has held the first ones for longer than that. If this user isn't allowed to run TIME, token ages \
            are omitted, and a crashed waiter may be listed for longer.

            If RESOURCE is a semaphore that is in use, inspect shows its permit holders and waiters. The nodes know a semaphore's limit \
            only while a client is waiting. Pass --permits to show the available permits too, and to check whether the clients use a \
            different limit.

            This command never changes a lock. Like any client, however, it records a new primary when it finds one, which can start that \
            node's failover pause.

            EXAMPLES
              redlock inspect orders/42
              redlock inspect reports --permits 3
              redlock inspect --json orders/42 orders/43 | jq -r '.locks[].verdict'

            JSON
              verdict       known, or unknown if any lock's verdict is unknown
              quorum        the number of nodes needed to hold a lock
              counts        locks, and the number of locks with each verdict
              locks[]       resource, key, verdict, kind, detail, holder, holder_name,
                            held_by (number of nodes), ttl_ms, fencing_token,
                            fencing_age_ms, sharing, sharing_names, waiting, waiting_names,
                            waiters (name, and wants: read or write), nodes.
                            A cooldown adds cooldown (true) and ran_at. The lock of a
                            scheduled job adds job, in the format of redlock jobs
                kind        exclusive, shared, cooldown, foreign (another program's key)
                            or semaphore. A semaphore adds permits_taken, and its verdict
                            describes the exclusive lock with the same name
                nodes[]     node, state (held, free, wrong_type, unreachable or unfit),
                            holder, holder_name, ttl_ms, fencing_token, quarantine_ms,
                            type, reason
              semaphores[]  resource, waiting, waiting_names, limits (those that the
                            waiters use), permits (the held ones, in the format of locks),
                            and limit_differs (true) if the keys contradict --permits
              Keys without a value are omitted.

            EXIT STATUS
              0   every verdict is known         69  a verdict is "unknown"
              64  usage error                    74  the output could not be written
            """)

    @Argument(help: ArgumentHelp("The locks to inspect.", valueName: "resource"))
    var resources: [String]

    @Option("Inspect a semaphore with this many permits", SemaphoreNames.permitCounts)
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
