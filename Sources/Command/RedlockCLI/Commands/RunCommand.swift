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
            Waits for the lock, runs COMMAND, and releases the lock when COMMAND and its background jobs have exited. If COMMAND \
            starts a server in the background, add --close. Put pipes and redirections inside -c '...'. Otherwise, \
            your shell runs them even if the lock isn't acquired.

            The lock is renewed while COMMAND runs. If renewal fails, COMMAND gets SIGTERM and, after a grace period, SIGKILL, both before \
            the lock expires. When redlock terminates COMMAND, it terminates COMMAND's descendants too, except for daemons that have detached. \
            Signals such as SIGTERM are forwarded to COMMAND's process group.

            COMMAND gets the lock's name in REDLOCK_RESOURCE, and a number that increases with each holder in REDLOCK_FENCING_TOKEN. Have \
            your data store reject any token below the highest it has seen. Nothing else stops a stalled process from writing after it has \
            lost the lock.

            Use --try and --once-per to run a cron job only once per period across all machines. redlock jobs shows the result.

            A node can't vote for a while after its first use, a restart or a failover. redlock waits for this pause to end, even with \
            --try, unless --wait or --wait-for-nodes sets a limit.

            See CommandLine.md and Cron.md in /usr[/local]/share/doc/redlock/manual.

            EXAMPLES
              redlock run nightly-report --ttl 1m --wait 10m -- ./report.sh
              redlock run cleanup --once-per 24h --at 02:00 -nq -- ./cleanup.sh
              redlock run backup --try -c './dump >new.sql && mv new.sql backup.sql'
              redlock run encoders --permits 3 -- sh -c './encode --gpu $REDLOCK_SLOT'
              redlock run prod --try -- sh -c 'put --fence $REDLOCK_FENCING_TOKEN x.html'

            EXIT STATUS
              The status of COMMAND, 128+N if it was killed by signal N, or:
              64   usage error
              70   the lock was lost or --at-most was exceeded, so COMMAND was terminated.
                   Also if COMMAND ran to its end, but the lock was lost before that
              75   the lock was not acquired: it is held or in a cooldown (--on-held
                   changes this status), or too few nodes can vote
              126  COMMAND could not be executed
              127  COMMAND was not found
            """)

    @Argument(
        help: ArgumentHelp("One or more locks to hold. On Linux, the names can total up to 128 KiB.", valueName: "resource"))
    var words: [String]

    @Flag(
        name: .shortAndLong,
        help: "Share the lock with other commands that use --shared. Only for commands that don't write. They get no fencing token.")
    var shared = false

    @Option("Use a semaphore: this many commands can run concurrently, each with its own REDLOCK_SLOT", SemaphoreNames.permitCounts)
    var permits: Int?

    @Flag(name: [.customShort("n"), .customLong("try")], help: "Don't wait if the lock is held. Still waits for unavailable nodes.")
    var once = false

    @Option(
        .shortAndLong,
        duration: "How long to wait for the lock: a duration such as 10m, a number of seconds, or forever. (default: 10s)",
        read: Self.wait)
    var wait: Duration?

    @Option(
        duration:
            "How long to wait if too few nodes can vote, such as during boot. (default: same as --wait, or 10s with --try)",
        read: Duration.waitArgument)
    var waitForNodes: Duration?

    @Option(
        name: [.customShort("E"), .customLong("on-held")], "The exit status if another client holds the lock", 0...255,
        valueName: "status")
    var statusIfHeld = ExitStatus.notObtained

    @Flag(
        name: .shortAndLong,
        help: """
            Print nothing if the lock is held, and hide routine warnings, such as those about node settings or an unconfirmed release. \
            Errors are still printed, and so are mistakes that block the job, waits for background jobs or for a pause without a \
            limit, and a cooldown or outcome that may not be stored. So are warnings about evicted keys, throwaway=true, and \
            settings that are missing or conflict with those of other clients.
            """)
    var quiet = false

    @Flag(
        help: """
            Keep using nodes that have evicted keys, and don't warn about eviction, like accept=eviction in each URL. Unsafe: two \
            commands can hold the same lock.
            """)
    var noEvictionWarning = false

    @Option(duration: "How long the lock stays held if this machine crashes. (default: 30s, or --max-ttl if less)")
    var ttl: Duration?

    @Option(
        duration:
            "Keep the lock unavailable for this long after COMMAND starts (a cooldown), even if it exits sooner or fails: 55m, 23h, 6d.",
        read: Duration.cooldownArgument)
    var atLeast: Duration?

    @Option(duration: "The job's cron period, such as 5m, 1h or 24h. The lock stays unavailable until shortly before the next start.")
    var oncePer: Duration?

    @Option(
        help: ArgumentHelp(
            "With --once-per, a local time at which cron starts the job. Required for periods over 1h.",
            valueName: "hh:mm"))
    var at: String?

    @Option(duration: "Terminate COMMAND after this long, as if the lock had been lost, and release the lock.")
    var atMost: Duration?

    @Option(
        help: ArgumentHelp(
            "What to do if the lock is lost. term sends SIGTERM and then SIGKILL, and kill sends only SIGKILL. ignore sends nothing, so COMMAND may overlap with the next holder.",
            valueName: "what"))
    var onLost = LossPolicy.term

    @Option(
        duration:
            "The grace period between SIGTERM and SIGKILL. Applies to COMMAND if the lock can't be renewed, but not if it is already gone, and to processes that it leaves behind after a signal. (default: 5s, or 25% of the TTL if less)"
    )
    var grace: Duration?

    @Option(
        name: [.customShort("c"), .customLong("command")],
        help: ArgumentHelp(
            "Run this line with $SHELL (or /bin/sh if unset), like flock -c. Use it instead of -- COMMAND.", valueName: "line"))
    var line: String?

    @Flag(
        name: [.customShort("o"), .customLong("close")],
        help: """
            Release the lock as soon as COMMAND exits, and leave its background jobs running, like flock -o. A signal or a lost lock \
            still terminates them.
            """)
    var closes = false

    @Flag(help: "Don't request a fencing token. This reduces the load on the nodes.")
    var noFencing = false

    @Flag(
        help: """
            Leave the REDLOCK_ variables and passwords in COMMAND's environment, so that COMMAND can call redlock itself. Until this \
            run ends, an inner redlock without nodes of its own also gets this run's options, such as --prefix and --config.
            """)
    var passNodes = false

    @Option(
        help: ArgumentHelp(
            "The holder name shown by inspect and list. (default: COMMAND@host:pid)", valueName: "text"))
    var name: String?

    @Flag(help: "Don't publish a holder name.")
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
        return "redlock run \(endOfOptions)\(Quoting.shellWord(name)) -- make deploy"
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
            (oncePer != nil && atLeast != nil, "--once-per and --at-least both set how long the lock stays held"),
            (oncePer != nil && shared, "--once-per lets one command run, and --shared many"),
            (atMost != nil && onLost == .ignore, "--at-most terminates COMMAND, and --on-lost ignore never does"),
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
            "scripts is false in the settings, so there are no fencing tokens and no shared mode; "
                + (shared ? "leave --shared out, or allow scripts" : "add --no-fencing, or allow scripts"))
        let maxTTL = deployment.configuration.maxTTL
        if let fault = name.flatMap(LockValue.fault) { throw ValidationError("--name \(fault)") }
        return try RunTiming(ttl: ttl ?? min(.seconds(30), maxTTL), grace: grace, maxTTL: maxTTL, onLost: onLost)
    }

    func run() throws {
        let settings = try nodes.settings()
        try nodes.refuseLostSettings(in: settings)
        var deployment = try nodes.deployment(of: settings, isQuiet: quiet)
        if noEvictionWarning { deployment.acceptEviction() }
        let passed = PassedSettings(settings: settings, environment: ProcessInfo.processInfo.environment)
        let timing = try timing(deployment)
        let session = try RunSession(
            RunRequest(
                command: self, deployment: deployment, timing: timing, period: try CronPeriod(oncePer: oncePer, at: at),
                program: try ProgramLookup.find(arguments[0]), arguments: arguments,
                settingVariables: try passNodes ? passed.passing() : passed.hiding(passwordVariables: deployment.passwordVariables)))
        let outcome = session.run()
        session.endIfInterrupted(outcome)
        throw ExitCode(outcome.status)
    }
}
