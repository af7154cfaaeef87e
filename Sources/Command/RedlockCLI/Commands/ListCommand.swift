import ArgumentParser
import CommandOutput

struct ListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list",
        abstract: "List the locks, with their holders and who waits.",
        usage: "redlock list [PATTERN] [OPTIONS]",
        discussion: """
            Every string key under the prefix counts as a lock. Its STATE is the verdict that redlock help inspect \
            explains. Holders, readers and waiting clients are shown by name if they have one: on a terminal the first \
            eight, and otherwise all. A lock in its cooldown shows when it ran, and how long it stays blocked.

            The permits of a semaphore are the locks NAME#0, NAME#1 and so on. A row with the STATE semaphore shows \
            who waits for any of them. The pattern 'NAME#*' finds both.

            Each name is whole, and quoted for bash or zsh, so you can paste it into inspect or release. Put a name \
            that begins with a dash last, after --. A name that is not UTF-8 is shown in hexadecimal.

            The command scans for the names, and then reads the locks, sorted by name, a thousand at a time. So even \
            a million locks block no server; they need about 120 MB of memory here. Locks that appear or end during \
            the scan may be missing.

            Quote the PATTERN: * is any text, ? one byte, [ab] one of these bytes.

            EXAMPLES
              redlock list 'orders/*'
              redlock list | grep -F web-3:4711
              redlock list --json | jq -r '.locks[] | select(.verdict == "split").key'

            JSON
              verdict      known, or unknown if too few nodes were read completely
              quorum       how many nodes hold a lock together
              counts       locks, cooldowns (among them), other_keys (keys of other types)
              nodes        for each: node, state, quarantine_ms, pause_ms,
                           pause_cause, reason
              locks        for each, by name: resource, key, verdict, held_by (how many
                           nodes), holder, holder_name, ttl_ms unless it never expires,
                           and in its cooldown also cooldown (true) and ran_at; also
                           kind, sharing, sharing_names, waiting, waiting_names and
                           waiters (name, wants), as in redlock inspect
              semaphores   for each that has waiting clients: resource, waiting,
                           waiting_names, limits
              The state is votes, quarantined, unfit, unreachable, or unseen if the user
              may not look at locks.

            EXIT STATUS
              0   a quorum of the nodes was read completely
              64  wrong usage
              69  too few nodes were read completely
              74  the output could not be written
            """)

    @Argument(help: ArgumentHelp("Which locks, after the prefix.", valueName: "pattern"))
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
