import ArgumentParser
import CommandOutput
import Foundation
import Redlock
import RedlockCore

/// `redlock run`: holds a lock while a child command runs. ``RunSession`` does the work.
///
/// Unlike the other subcommands it is synchronous, because it takes over the main thread (see ``MainThreadExecutor``).
struct RunCommand: ParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "run",
        abstract: "Run a command while holding a lock.",
        usage: "redlock run RESOURCE ... [OPTIONS] -- COMMAND [ARGUMENTS]",
        discussion: """
            Waits for the lock, runs COMMAND, and releases the lock when COMMAND ends. Put a pipe or > \
            inside -c '...', or your shell runs it even without the lock.

            The lock is extended while COMMAND runs. If that fails, COMMAND gets SIGTERM, and SIGKILL \
            after the grace, before another client can get the lock. When redlock ends COMMAND, its \
            descendants end too, with exceptions such as a daemon. Signals such as SIGTERM are \
            passed on to COMMAND's process group.

            COMMAND finds the lock's name in REDLOCK_RESOURCE, and a number that grows with each holder \
            in REDLOCK_FENCING_TOKEN. Let your storage reject a write with a smaller token than it has \
            seen: nothing else stops a frozen process.

            With --try and --once-per, a job that cron starts on several machines runs once in each \
            period, and redlock jobs shows how it ended.

            After a node's first use, restart or failover, its votes do not count for a while. redlock \
            waits through that pause, even with --try, unless --wait or --wait-for-nodes sets a limit.

            See CommandLine.md and Cron.md in /usr[/local]/share/doc/redlock/manual.

            EXAMPLES
              redlock run nightly-report --ttl 1m --wait 10m -- ./report.sh
              redlock run cleanup --once-per 24h --at 02:00 -nq -- ./cleanup.sh
              redlock run backup --try -c './dump >new.sql && mv new.sql backup.sql'
              redlock run encoders --permits 3 -- sh -c './encode --gpu $REDLOCK_SLOT'
              redlock run prod --try -- sh -c 'put --fence $REDLOCK_FENCING_TOKEN x.html'

            EXIT STATUS
              That of COMMAND, 128+N if signal N killed it, or
              64   wrong usage
              70   COMMAND was ended, because the lock was lost or --at-most was
                   over. With --on-lost ignore: COMMAND ended after the lock
              75   the lock was not obtained: it is held or in its cooldown
                   (--on-held changes this status), or too few nodes vote
              126  COMMAND cannot be run
              127  COMMAND was not found
            """)

    @Argument(
        help: ArgumentHelp("The lock to hold, or several. On Linux, the names can have up to 128 KiB together.", valueName: "resource"))
    var words: [String]

    @Flag(
        name: .shortAndLong,
        help: "Share the lock with other commands that use --shared. For commands that only read. They get no fencing token.")
    var shared = false

    @Option("Let this many commands run at the same time, each with its own REDLOCK_SLOT", SemaphoreNames.permitCounts)
    var permits: Int?

    @Flag(name: [.customShort("n"), .customLong("try")], help: "Do not wait if the lock is taken. Nodes are still waited for.")
    var once = false

    @Option(
        .shortAndLong, duration: "How long to wait for the lock: 10m, a number of seconds, or forever. (default: 10s)",
        read: Self.wait)
    var wait: Duration?

    @Option(
        duration:
            "How long to wait while too few nodes vote, for example until the network is up. (default: as --wait; 10s with --try)",
        read: Duration.waitArgument)
    var waitForNodes: Duration?

    @Option(
        name: [.customShort("E"), .customLong("on-held")], "The exit status if another client holds the lock", 0...255,
        valueName: "status")
    var statusIfHeld = ExitStatus.notObtained

    @Flag(
        name: .shortAndLong,
        help: """
            Say nothing if the lock is taken, and do not warn of an unconfirmed release or of the nodes' settings, except \
            throwaway=true. Errors are still printed.
            """)
    var quiet = false

    @Flag(help: "Do not warn of nodes that may evict locks. With --quiet, only nodes that have evicted keys are named.")
    var noEvictionWarning = false

    @Option(duration: "How long the lock stays held if this machine dies. (default: 30s, or --max-ttl if less)")
    var ttl: Duration?

    @Option(
        duration:
            "Keep the lock taken for this long after COMMAND started, even if it ends sooner or fails: 55m, 23h, 6d.",
        read: Duration.cooldownArgument)
    var atLeast: Duration?

    @Option(duration: "How often cron starts the job: 5m, 1h, 24h. Keep the lock taken until shortly before the next start.")
    var oncePer: Duration?

    @Option(
        help: ArgumentHelp(
            "With --once-per, a local time at which cron starts the job. (default: 00:00; required above 1h)", valueName: "hh:mm"))
    var at: String?

    @Option(duration: "End COMMAND after this long, as if the lock were lost, and release the lock.")
    var atMost: Duration?

    @Option(
        help: ArgumentHelp(
            "What COMMAND gets when the lock is lost: SIGTERM and then SIGKILL, only SIGKILL, or nothing. With ignore, it may run beside the next holder.",
            valueName: "what"))
    var onLost = LossPolicy.term

    @Option(
        duration:
            "The time from SIGTERM to SIGKILL: for COMMAND when the lock is lost, and for programs that it leaves after a signal. (default: 5s, or a quarter of the ttl if less)"
    )
    var grace: Duration?

    @Option(
        name: [.customShort("c"), .customLong("command")],
        help: ArgumentHelp(
            "Let $SHELL, or else /bin/sh, run this line, as flock -c does. It takes the place of -- COMMAND.", valueName: "line"))
    var line: String?

    @Flag(help: "Take no fencing token. The nodes then do less work for each lock.")
    var noFencing = false

    @Flag(
        help: """
            Leave REDLOCK_NODES, the other REDLOCK_ variables and the passwords in COMMAND's environment, for an inner redlock. \
            Options, such as --config, are not passed on.
            """)
    var passNodes = false

    @Option(
        help: ArgumentHelp(
            "The name that inspect and list show as the holder. (default: COMMAND@host:pid)", valueName: "text"))
    var name: String?

    @Flag(help: "Do not show a name.")
    var noName = false

    @OptionGroup(title: "Nodes") var nodes: NodeOptions

    /// The positional arguments, split at `--` into lock names and the command. ArgumentParser cannot keep two lists
    /// apart, so it puts all of them into `words`.
    private var split: (resources: [String], command: [[UInt8]]) {
        let last = RawArguments.afterTerminator
        let names = Array(words.dropLast(last.count))
        // In `run -- -name -- COMMAND`, the first `--` only ends the options.
        guard names.isEmpty, let end = last.firstIndex(of: Array("--".utf8)) else { return (names, last) }
        return (Array(words[..<end]), Array(last[(end + 1)...]))
    }

    var resources: [String] { split.resources }

    /// The argv of the command. With `-c`, the line is run by $SHELL or /bin/sh, as `flock -c` does.
    private var arguments: [[UInt8]] {
        guard let line else { return split.command }
        let shell = getenv("SHELL").map { [UInt8](cString: $0) } ?? []
        return [shell.isEmpty ? Array("/bin/sh".utf8) : shell, Array("-c".utf8), Array(line.utf8)]
    }

    /// Whether the lock is acquired with a fencing token.
    func takesToken(_ deployment: Deployment) -> Bool { !noFencing && !shared && deployment.configuration.fencing }

    /// Parses `--wait`.
    private static func wait(_ text: String) throws -> Duration {
        text == "forever" ? .seconds(Int64.max) : try .waitArgument(text)
    }

    /// A line for a shell that runs a command under a lock.
    private static func example(locking name: String) -> String {
        let endOfOptions = name.unicodeScalars.first == "-" ? "-- " : ""
        return "redlock run \(endOfOptions)\(Escaping.shellWord(name)) -- make deploy"
    }

    /// Validates the options as far as that is possible without a node, and computes the timing of the run.
    private func timing(_ deployment: Deployment) throws -> RunTiming {
        try require(!resources.isEmpty, "there is no resource; write its name before --")
        for resource in resources {
            try ResourceName.validate(resource, prefix: deployment.prefix)
            try ResourceName.refuseLineEnd(resource)
        }
        try ResourceName.requireRoomInEnvironment(for: resources)
        let contradictions = [
            (line != nil && !split.command.isEmpty, "there are two commands, in -c and after --"),
            (permits != nil && (resources.count > 1 || shared), "--permits is for one resource, and without --shared"),
            (oncePer != nil && atLeast != nil, "--once-per and --at-least both say how long the lock stays taken"),
            (oncePer != nil && shared, "--once-per lets one command run, and --shared many"),
            (atMost != nil && onLost == .ignore, "--at-most ends COMMAND, and --on-lost ignore never does"),
            (
                once && wait != nil,
                "--try does not wait, so --wait has no meaning with it (--wait-for-nodes waits for the network)"
            ),
            (noName && name != nil, "--no-name leaves no name, so --name has no meaning"),
        ]
        for (applies, reason) in contradictions { try require(!applies, "\(reason); leave one of them out") }
        try require(!arguments.isEmpty, "there is no command; write it after --, as in: \(Self.example(locking: resources[0]))")
        try require(
            deployment.usesScripts || !takesToken(deployment) && !shared,
            "scripts is false in the settings, so there are no fencing tokens and no shared locks; "
                + (shared ? "leave --shared out, or allow scripts" : "add --no-fencing, or allow scripts"))
        let maxTTL = deployment.configuration.maxTTL
        if let fault = name.flatMap(LockValue.fault) { throw ValidationError("--name \(fault)") }
        return try RunTiming(ttl: ttl ?? min(.seconds(30), maxTTL), grace: grace, maxTTL: maxTTL, onLost: onLost)
    }

    func run() throws {
        let deployment = try nodes.deployment(isQuiet: quiet)
        let timing = try timing(deployment)
        let session = try RunSession(
            RunRequest(
                command: self, deployment: deployment, timing: timing, period: try CronPeriod(oncePer: oncePer, at: at),
                program: try ProgramLookup.find(arguments[0]), arguments: arguments))
        let outcome = session.run()
        session.endIfInterrupted(outcome)
        throw ExitCode(outcome.status)
    }
}
