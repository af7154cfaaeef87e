import ArgumentParser
import CommandOutput
import RedlockCore
import RedlockNode

struct WatchCommand: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "watch",
        abstract: "Watch nodes and locks: top for locks.",
        usage: "redlock watch [PATTERN] [OPTIONS]",
        discussion: """
            Shows the nodes with their last round trips, the locks, grants and losses per second, \
            and the latest events. If standard output is not a terminal, it prints one line for each \
            event. It changes no lock. Like any client, it records a new primary of a node that fails \
            over, which can start that node's failover pause.

            Keys: q quit, s sort (state, name, ttl, held, grants), r reverse, / filter by a part of \
            the name, esc clear the filter, arrows or j k scroll, space freeze the screen.

            Quote the PATTERN: * is any text, ? one byte, [ab] one of these bytes. Every string key counts as a lock. \
            So if the nodes store other keys, give a PATTERN or --prefix. For a semaphore, write 'NAME#*'.

            In each --interval, the command searches at most 100,000 keys of a node, for at most half of that time or \
            500 ms, and reads at most --limit locks. It says so if there are more, or if too few nodes can be read. It \
            may miss locks that last less than --interval, so the true rates may be higher. A lock that begins during \
            a search may count only from the next search. STATE is the verdict of redlock inspect, WAIT the number of \
            clients that wait, and HELD the time since this command first saw the holder.

            A loss needs evidence, for which the command reads a lock again just before its ttl is over. The losses are:

              expired      the key stayed to the end of its ttl: its holder has died,
                           is frozen or cut off, or has not extended it
              lost         it was released by force, or its holder still extends it
                           on fewer nodes than a quorum

            A key that is gone well before its ttl is over was released, or deleted. Any other end is called ended, \
            and does not count as a loss, although it may be one. That includes a reader that dies before it is seen to \
            extend its share, because one that ends within its --at-least leaves the same keys. It also includes a key \
            that expires while this command is held up, as by a node that has just fallen silent. Whether a lock was \
            lost while too few nodes answered, only the clients' metrics and logs know.

            EXAMPLES
              redlock watch 'orders/*'
              redlock watch --json | jq -c 'select(.event | IN("expired", "lost"))'

            JSON
              One object a line. An event has event, at, resource, holder, holder_name,
              fencing_token, node, detail; in a cooldown also cooldown (true), ran_at.
              The end of a lock names its former holder, and comes before the next grant.
              Each reader has events of its own, whose holder is "shared".
              of a lock    held, granted, cooldown (released within --at-least),
                           released, expired, lost, ended, contended (its votes are
                           split)
              of a node    votes, quarantined, unfit, unreachable, unseen (its user may
                           not look at locks)
              Each --interval ends with the event summary, which has at, nodes, voting,
              quorum, held, cooldowns (among the held), waiting (clients), contended
              (split locks), unknown, grants_per_s, losses_per_s, complete (false if there
              may be unread locks). Keys without a value are left out.

            EXIT STATUS
              0   quit, or --count reached           74  the output could not be written
              64  wrong usage                        128+N  ended by signal N
            """)

    @Argument(help: ArgumentHelp("The locks to watch, as a glob pattern.", valueName: "pattern"))
    var pattern = "*"

    @Option(duration: "How often to look. (default: 1s)")
    var interval: Duration?

    @Option("Stop after looking this many times", 1...1_000_000_000)
    var count: Int?

    @Option("How many locks to watch at most", 1...10_000)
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
