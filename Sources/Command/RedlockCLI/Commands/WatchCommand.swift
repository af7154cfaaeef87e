import ArgumentParser
import CommandOutput
import RedlockCore
import RedlockNode

struct WatchCommand: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "watch",
        abstract: "Monitor nodes and locks live, like top.",
        usage: "redlock watch [PATTERN] [OPTIONS]",
        discussion: """
            Shows a live view of the nodes and their recent round-trip times, the locks, grants and losses per second, and recent events. \
            If standard output isn't a terminal, watch prints one line per event instead. STATE is the verdict described in redlock help \
            inspect, WAIT is the number of waiters, and HELD is the time since watch first saw the holder.

              q             quit
              s             change the sort order: state, name, ttl, held, grants
              r             reverse the sort order
              /, Esc        filter by part of the name, clear the filter
              arrows, j, k  scroll
              Space         freeze the screen

            Quote PATTERN to protect it from your shell. * matches any text, ? matches one byte, and [ab] matches one of the listed bytes. \
            For a semaphore, use 'NAME#*'. Every string key is treated as a lock, so pass PATTERN or --prefix if the nodes also store \
            other data.

            watch samples the nodes once per --interval, so it can miss locks that are held for less than that, and the real rates may be \
            higher. A lock acquired during a scan may not be counted until the next scan.

            In each interval, watch scans up to 100,000 keys per node, and reads up to --limit locks. The scan stops after half the \
            interval or 500 ms, whichever is shorter. If a node's keys can't all be scanned in one interval, watch slows down to 20,000 \
            keys per interval to reduce the load. It tells you if it reaches a limit, or if too few nodes can be read.

            watch counts a lock as lost only if it has evidence. To get that evidence, it reads each lock again just before the TTL \
            expires. A lease ends with one of these events:

              released  The key disappeared well before its TTL expired, because it was
                        released or deleted.
              expired   A loss. The key remained until its TTL expired, because the holder
                        crashed, stalled, was partitioned, or didn't renew the lock.
              lost      A loss. The lock was released by force, or its holder is still
                        renewing it on fewer nodes than a quorum.
              ended     Anything else. Not counted as a loss, although it may be one.

            If a reader crashes before watch has seen it renew, watch reports "ended", because the keys look the same as when a reader \
            finishes within its --at-least time. A key that expires while watch is waiting, for example for an unresponsive node, is also \
            reported as "ended". To find out whether locks were lost while too few nodes responded, check the clients' metrics and logs.

            This command never changes a lock. Like any client, however, it records a new primary when it finds one, which can start that \
            node's failover pause.

            EXAMPLES
              redlock watch 'orders/*'
              redlock watch --json | jq -c 'select(.event | IN("expired", "lost"))'

            JSON
              One object per line, with the keys event, at, resource, holder, holder_name,
              fencing_token, node and detail. A cooldown adds cooldown (true) and ran_at.
              An event that ends a lease names the previous holder, and precedes the next
              grant. Each reader gets separate events, in which holder is "shared".
              lock events  held, granted, cooldown (released within --at-least), released,
                           expired, lost, ended, contended (the votes are split)
              node events  votes, quarantined, unfit, unreachable, unseen (this user isn't
                           allowed to read locks)
              summary      ends each interval, and has at, nodes, voting, quorum, held,
                           cooldowns (included in held), waiting (number of clients),
                           contended (number of split locks), unknown, grants_per_s,
                           losses_per_s, complete (false if locks may have been missed)
              Keys without a value are omitted.

            EXIT STATUS
              0   quit, or --count reached           74     the output could not be written
              64  usage error                        128+N  terminated by signal N
            """)

    @Argument(help: ArgumentHelp("The locks to watch, as a glob pattern.", valueName: "pattern"))
    var pattern = "*"

    @Option(duration: "The sampling interval. (default: 1s)")
    var interval: Duration?

    @Option("Exit after this many samples", 1...1_000_000_000)
    var count: Int?

    @Option("The maximum number of locks to watch", 1...10_000)
    var limit = 1000

    @Flag(help: "Print JSON.") var json = false
    @OptionGroup(title: "Nodes") var nodes: NodeOptions

    var period: Duration { interval ?? .seconds(1) }

    func run() async throws {
        try ResourceName.validate(pattern: pattern)
        try require(
            (.milliseconds(100) ... .seconds(3600)).contains(period),
            "--interval is \(period.text); it must be 100ms to 1h")
        let deployment = try nodes.deployment()
        await deployment.warnOfOtherVoters()
        guard !json, let terminal = WatchTerminal() else { return try await printLines(about: deployment) }
        if let number = try await showScreen(of: deployment, on: terminal) { endBySignal(number) }
    }
}
