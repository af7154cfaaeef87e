import ArgumentParser
import CommandOutput

struct ListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list",
        abstract: "List locks, with their holders and waiters.",
        usage: "redlock list [PATTERN] [OPTIONS]",
        discussion: """
            Treats every string key under the prefix as a lock. The STATE column shows the verdicts described in redlock help inspect. \
            Holders, readers and waiters are shown by name if they have one. On a terminal, only the first eight names are shown. A lock \
            in a cooldown shows when its job ran, and how long the cooldown still lasts.

            A semaphore's permits appear as the locks NAME#0, NAME#1 and so on. Its waiters appear in a separate row, whose STATE is \
            "semaphore". The pattern 'NAME#*' matches both.

            Lock names are never truncated, and are quoted for bash and zsh, so you can paste them into inspect or release. If a name \
            starts with a dash, put it last, after --. Names that aren't valid UTF-8 are shown in hexadecimal.

            The command scans for names first, and then reads the locks in name order, in batches of 1,000. Listing a million locks \
            therefore doesn't block the servers, but needs about 120 MB of memory on this machine. Locks that are acquired or released \
            during the scan may be missing.

            Quote PATTERN to protect it from your shell. * matches any text, ? matches one byte, and [ab] matches one of the listed bytes.

            EXAMPLES
              redlock list 'orders/*'
              redlock list | grep -F web-3:4711
              redlock list --json | jq -r '.locks[] | select(.verdict == "split").key'

            JSON
              verdict       known, or unknown if too few nodes were read completely
              quorum        the number of nodes needed to hold a lock
              counts        locks, cooldowns (included in locks), other_keys (keys that
                            aren't strings)
              nodes[]       node, state, quarantine_ms, pause_ms, pause_cause, reason
                state       votes, quarantined, unfit, unreachable, or unseen if this user
                            isn't allowed to read locks
              locks[]       in name order: resource, key, verdict, held_by (number of
                            nodes), holder, holder_name, ttl_ms (omitted if the key never
                            expires). A cooldown adds cooldown (true) and ran_at.
                            See redlock help inspect for kind, sharing, sharing_names,
                            waiting, waiting_names and waiters (name, wants)
              semaphores[]  if they have waiters: resource, waiting, waiting_names, limits

            EXIT STATUS
              0   a quorum of nodes was read completely
              64  usage error
              69  too few nodes were read completely
              74  the output could not be written
            """)

    @Argument(help: ArgumentHelp("A glob pattern for lock names, without the prefix.", valueName: "pattern"))
    var pattern = "*"

    @Flag(help: "Print JSON.") var json = false
    @OptionGroup(title: "Nodes") var nodes: NodeOptions

    func run() async throws {
        try ResourceName.validate(pattern: pattern)
        let deployment = try nodes.deployment()
        await deployment.warnOfOtherVoters()
        // Output to a pipe or file may be parsed, so each lock stays on one line there.
        let tableWidth = Terminal.output.isLive ? StandardOutput.width : .max
        let width = json ? nil : tableWidth
        var writer = LockListWriter(width: width)
        var scan = LockScan(NodeConnections(deployment), pattern: pattern)
        await scan.findNames()
        while let locks = await scan.next() { try StandardOutput.write(text: writer.text(of: locks)) }
        let list = scan.summary
        try StandardOutput.write(text: writer.end(of: list))
        if !json, list.counts.locks == 0, let hint = ResourceName.semaphoreHint(forPattern: pattern) { StandardError.log(hint) }
        if json { list.nodes.remarks.forEach(StandardError.log) }
        guard list.verdict == .known else { throw ExitCode(ExitStatus.unavailable) }
    }
}
