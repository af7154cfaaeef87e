import Foundation
import RedisServers
import TestSupport
import Testing

@testable import RedlockChaos

/// `redlock-chaos test` with the example `Invoices`, and with shell scripts as services.
@Suite(.takesTurns, .timeLimit(.minutes(5)))
struct ServiceRunTests {
    private static let invoices = builtProgram("Invoices", unless: "INVOICES_BINARY")
    private static let invoiceCheck = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "../Invoices/check.sh").path
    private static let redlock = builtProgram("redlock", unless: "REDLOCK_BINARY")
    private static let locker = Ending.locker
    private static let calm = "--nodes 1 --processes 1 --nemesis none --duration 1ms"

    /// Ends as soon as each position has had its turns.
    private static let lateWrites = "--nodes 1 --nemesis late-write --duration 100s"

    private static func script(_ name: String) -> String { Repository.root.appending(path: "Fixtures/chaos/\(name).sh").path }

    private let program: ChaosProgram

    init() throws { program = try ChaosProgram() }

    private func start(
        _ options: String, check: String = "true", _ command: [String], variables: [String: String] = [:]
    ) async throws -> GuardedProcess {
        let options = options.split(separator: " ").map(String.init) + ["--report", program.folder.path, "--check", check]
        let variables = variables.merging(["REDLOCK_PASSWORD": "not-for-these", "OWN": "inherited"]) { $1 }
        return try await program.start(["test"] + options + ["--"] + command, variables)
    }

    private func run(_ options: String, check: String = "true", _ command: String...) async throws -> (status: Int32?, output: String) {
        let process = try await start(options, check: check, command)
        #expect(await process.waitUntilGone(seconds: 240))
        return (process.exitCode, try program.text())
    }

    #if Services || Configuration
    private static let freezes = "--nodes 3 --processes 2 --nemesis holder-pause --duration 3s"

    @Test func `the example passes, and its output is merged with the faults`() async throws {
        let (status, output) = try await run(Self.freezes + " --seed 1 --json", check: "'\(Self.invoiceCheck)'", Self.invoices)
        #expect(status == 0, "\(output)")
        let timeline = try program.text("timeline.log")
        #expect(timeline.contains(/(?s)stopped while it holds invoices.*copy \d +invoice \d+.*— checking/), "\(timeline)")
        #expect(!timeline.contains("other settings"), "\(timeline)")
        let verdict = try #require(try JSONSerialization.jsonObject(with: Data(output.drop { $0 != "{" }.utf8)) as? [String: Any])
        #expect(verdict["verdict"] as? String == "valid" && verdict["granted"] as? Int ?? 0 > 1 && verdict["lost"] is NSNull)
    }

    @Test func `a write right after its read is made late, and the broken run keeps its evidence`() async throws {
        let (status, output) = try await run(
            Self.lateWrites + " --max-ttl 1s", check: "'\(Self.invoiceCheck)'", "env", "RENDER_MS=0", Self.invoices, "--unfenced")
        #expect(status == 1 && output.contains(/broken: the check ended .* was issued twice/), "\(output)")
        #expect(output.contains(/(?s)around late requests.*request 2 is delivered after a successor's work/), "\(output)")
        #expect(try Data(contentsOf: program.folder.appending(path: "storage.rdb")).contains(Data("last".utf8)))
    }

    @Test(.long, arguments: [true, false])
    func `an update at the start of a long hold needs its fence`(isFenced: Bool) async throws {
        let result = try await run(
            Self.lateWrites, check: "'\(Self.invoiceCheck)'", "env", "RENDER_MS=0", "MAIL_MS=1500", Self.invoices,
            isFenced ? "--fenced" : "--unfenced")
        expectVerdict(result, isFenced: isFenced)
    }
    #endif

    private func expectVerdict(_ result: (status: Int32?, output: String), isFenced: Bool) {
        #expect(result.status == (isFenced ? 0 : 1), "\(result.output)")
        #expect(result.output.contains(" twice") != isFenced && !result.output.contains("not tested"), "\(result.output)")
    }

    private func sellSeats(_ name: String, isFenced: Bool, options: String = "") async throws -> (status: Int32?, output: String) {
        try await run(
            Self.lateWrites + options, check: "'\(Self.script(name))' check", "env", "LOCK_COMMAND=\(Self.redlock)",
            Self.script("under-lock"), Self.script(name), isFenced ? "fenced" : "unfenced")
    }

    @Test(.long, arguments: [true, false])
    func `a shell job needs its fence`(isFenced: Bool) async throws {
        expectVerdict(try await sellSeats("seats-redis", isFenced: isFenced), isFenced: isFenced)
    }

    /// The job is not wrapped in a script, so each frozen copy ends with the status of a lost lock.
    @Test(.long) func `a job that fences its write needs to fence its read too`() async throws {
        let job = Self.script("seats-redis")
        let (status, output) = try await run(
            "--nodes 1 --nemesis late-write", check: "'\(job)' check", Self.redlock, "run", "seats", "--", job, "unfenced-read")
        #expect(status == 1 && output.contains(/broken: the check ended .* was sold twice/), "\(output)")
        #expect(output.contains("3 of 3  2 of 2") && !output.contains("exited unexpectedly"), "\(output)")
    }

    /// A copy finds the damage and fails, which saves the time of the leader's turns.
    @Test(.long) func `an unfenced read is found beside a leader`() async throws {
        let script = """
            while :; do "$LOCK_COMMAND" run leader -- sleep 600; done &
            while "$0" "$1" unfenced-read; do "$1" check | grep twice && exit 1; done
            """
        let (status, output) = try await run(
            "--nodes 1 --nemesis late-write --duration 200s --leader", "env", "LOCK_COMMAND=\(Self.redlock)", "sh", "-c", script,
            Self.script("under-lock"), Self.script("seats-redis"))
        #expect(try status == 1 && program.text("timeline.log").contains("was sold twice"), "\(output)")
    }

    @Test(.long) func `a hold that never ends needs the option for a leader, and no longer duration`() async throws {
        let script = #"""
            while :; do
                printf 'MULTI\nSET leader x NX PX 100\nPEXPIRE leader 600000\nEXEC\n' | redis-cli -u "$REDLOCK_NODES"
                redis-cli -u "$CHAOS_STORAGE" PING
                printf 'MULTI\nSET a x NX PX 100\nDEL a\nEXEC\n' | redis-cli -u "$REDLOCK_NODES"
                sleep 0.2
            done
            """#
        let (_, output) = try await run("--nodes 1 --processes 1 --nemesis late-write --duration 5s --max-ttl 100ms", "sh", "-c", script)
        #expect(output.contains(/not tested on leader: .* add --leader/) && !output.contains("would do"), "\(output)")
    }

    /// Runs a PostgreSQL with the tables of `seats-sql.sh`, and passes its URL, which lacks only the value of `sslmode`.
    private func withPostgres(_ body: (String) async throws -> Void) async throws {
        let port = try HeldPort().number
        let url = "postgres://shop:sesame@127.0.0.1:\(port)/postgres?sslmode="
        let server = try GuardedProcess(
            Self.script("postgres"), [program.temporary.appending(path: "postgres").path, "\(port)", "sesame"],
            log: program.folder.appending(path: "postgres.log").path)
        _ = await eventually(within: .seconds(90), every: .milliseconds(200)) {
            !server.isRunning || (try? program.text("postgres.log"))?.contains("ready to accept connections") == true
        }
        let log = try program.text("postgres.log")
        try #require(server.isRunning, "\(log)")
        _ = try await Program(Self.script("seats-sql")).run(["create"], variables: ["CHAOS_STORAGE": url + "disable"])
        try await body(url)
        kill(server.pid, SIGQUIT)
        #expect(await server.waitUntilGone(seconds: 30))
    }

    @Test(.long, arguments: [true, false])
    func `a transaction in PostgreSQL needs the fence of the manual`(isFenced: Bool) async throws {
        try await withPostgres { url in
            let result = try await sellSeats("seats-sql", isFenced: isFenced, options: " --duration 60s --storage \(url)disable")
            expectVerdict(result, isFenced: isFenced)
            #expect(result.output.contains("because a successor waits for the data store"), "\(result.output)")
        }
    }

    /// The write is about the tenth position from the end. A copy then finds the damage and fails, which saves the minutes of the others.
    @Test(.long) func `a fence that is checked apart from its write is found behind TLS and SCRAM`() async throws {
        try await withPostgres { url in
            let script = #""$0" "$1" checked-steps && ! CHAOS_STORAGE=$2 "$1" check | grep twice"#
            let (status, output) = try await run(
                "--nodes 1 --nemesis late-write --storage \(url)require", "env", "LOCK_COMMAND=\(Self.redlock)", "sh", "-c", script,
                Self.script("under-lock"), Self.script("seats-sql"), url + "disable")
            #expect(status == 1 && output.contains("was sold twice"), "\(output)")
            // The table has the final number of positions. The first estimate is too low if the harness joins a hold halfway.
            #expect(output.contains(/\nseats( +\d+){4} +\d+ of 2\d\s/), "\(output)")
        }
    }

    @Test func `a user's storage gets nothing from the harness, and its password is in no report`() async throws {
        let storage = try await RedisServer.start(.init(password: "sesame", username: "shop"))
        let script = #"echo "$CHAOS_STORAGE"; redis-cli -u "$CHAOS_STORAGE" INCR n; "# + Self.locker
        let (status, output) = try await run(
            Self.calm + " --max-ttl 100ms --storage \(storage.url)", check: "echo sesame; false", "sh", "-c", script)
        #expect(status == 1 && output.contains(/copy 1 +redis:..shop:\*\*\*@127/), "\(output)")
        for name in ["output", "timeline.log", "verdict.json"] { #expect(try !program.text(name).contains("sesame")) }
        let commands = try await storage.cli("INFO", "commandstats").matches(of: /cmdstat_([\w|]+)/).map { String($0.1) }
        // valkey-cli sends CONFIG GET after its login.
        #expect(Set(commands).subtracting(["config|get"]) == ["auth", "incr"])
        await storage.stop()
    }

    @Test func `a copy's output stays text, and the harness shows no password`() async throws {
        let script = #"printf 'a\033[2J\rb\342\200\256\n'; ps -ww -o args= -p $PPID; exit 9"#
        let (status, output) = try await run(Self.calm, "sh", "-c", script, "redis://:sesame@db")
        #expect(status == 1 && output.contains(#"a\u{1B}[2J\rb\u{202E}"#), "\(output)")
        #expect(output.contains("redis://xxx") && !output.contains("sesame"), "\(output)")
        let misuse = try await ChaosProgram.run("run", "a\nb", "redis://:sesame@db")
        #expect(misuse.status == 64 && misuse.output.contains("2 unexpected arguments: 2, 3"), "\(misuse)")
    }

    @Test func `a storage that does not answer is named`() async throws {
        let port = try HeldPort()
        let (status, output) = try await run(Self.calm + " --storage postgres://shop:sesame@127.0.0.1:\(port.number)/a", "true")
        #expect(status == 2 && output.contains("port \(port.number), does not respond") && !output.contains("sesame"), "\(output)")
        withExtendedLifetime(port) {}
    }

    @Test(.long) func `a holder without a login or a lasting connection is found`() async throws {
        let script = Self.locker.replacing("REDLOCK_NODES", with: "CHAOS_NODES").replacing("PX 100", with: "PX 900")
        let (status, output) = try await run("--nodes 1 --nemesis holder-pause --duration 1ms --max-ttl 900ms", "sh", "-c", script)
        #expect(status == 0 && output.contains("stopped while it holds a") && output.contains("fencing was not tested"), "\(output)")
    }

    @Test(.long) func `a service that uses only the first node is told so`() async throws {
        let script = Self.locker.replacing("$REDLOCK_NODES", with: "${REDLOCK_NODES%%,*}")
        let (status, output) = try await run("--nodes 3 --processes 1 --timeout 4s", "sh", "-c", script)
        #expect(status == 3 && output.contains("add --nodes 1"), "\(output)")
    }

    @Test(.long) func `a copy that pauses for its own maxTTL is not broken`() async throws {
        let script = #"unset REDLOCK_MAX_TTL; "$0" run a --ttl 2s -- sleep 0.2; sleep 0.3"#
        let (status, output) = try await run("--nodes 3 --nemesis majority --duration 3s --timeout 10s", "sh", "-c", script, Self.redlock)
        #expect(status == 3 && output.contains("a copy's maxTTL is 60s"), "\(output)")
    }

    @Test func `a copy gets its variables, and one that crashes fails the run`() async throws {
        let script = "echo $CHAOS_PROCESS $REDLOCK_MAX_TTL $OWN ${REDLOCK_PASSWORD-unset} $SWIFT_BACKTRACE; exit 70"
        let (status, output) = try await run(Self.calm, "sh", "-c", script)
        #expect(status == 1 && output.contains("copy 1 exited unexpectedly with exit code 70; if that is from `redlock run`"), "\(output)")
        #expect(output.contains("1 2s inherited unset enable=no") && output.contains("--check true -- sh -c '\(script)'"), "\(output)")
    }

    /// The first script hides the refusal, and the second crashes because of it.
    @Test(arguments: [
        #""$0" run a -- "$0" run nightly --node "$1" --max-ttl 2s --at-least 1h -- true >/dev/null 2>&1; sleep 0.2"#,
        #"REDLOCK_NODES=$1 exec "$2""#,
    ])
    func `a copy cannot lock on another server, and the verdict says so`(script: String) async throws {
        #if !(Services || Configuration)
        if script.contains("$2") { return }
        #endif
        try await withRedisServer { real in
            let url = real.url + "?throwaway=true"
            let (status, output) = try await run(Self.calm + " --timeout 20s", "sh", "-c", script, Self.redlock, url, Self.invoices)
            #expect(status == 3 && output.contains("unknown: \(real.url) is refused"), "\(output)")
            #expect(try await real.cli("DBSIZE") == "0")
        }
    }

    @Test func `a check is not sent to the nodes that only the copies get`() async throws {
        try await withRedisServer { real in
            let check = "'\(Self.redlock)' status --node \(real.url)"
            let (status, output) = try await run(Self.calm, check: check, Self.redlock, "run", "a", "--", "sleep", "0.2")
            #expect(status == 3 && output.contains(/in\s+the\s+check,\s+use\s+no\s+locks/), "\(output)")
        }
    }

    @Test func `a run without a lock is unknown`() async throws {
        let (status, output) = try await run(Self.calm + " --timeout 1s", "true")
        #expect(status == 3 && output.contains("no copy acquired a lock"), "\(output)")
    }

    @Test func `a run whose leases outlast its faults is unknown`() async throws {
        let (status, output) = try await run(Self.calm, "sh", "-c", Self.locker.replacing("PX 100", with: "EX 30"))
        #expect(status == 3 && output.contains("add --max-ttl 30s"), "\(output)")
    }

    @Test(.long) func `a holder that hangs and keeps extending does not count as locks that resume`() async throws {
        let commands = #"MULTI\nSET a x NX PX 100\nPEXPIRE a 600000\nEXEC\n"#
        let script = #"while :; do printf '\#(commands)' | redis-cli -u "$REDLOCK_NODES"; sleep 0.5; done"#
        let (status, output) = try await run(Self.calm + " --max-ttl 100ms --timeout 8s", "sh", "-c", script)
        #expect(status == 1 && output.contains("broken: no copy acquired a lock within"), "\(output)")
    }

    @Test(.long) func `a service that locks seldom is told of the timeout`() async throws {
        let script = #"redis-cli -u "$REDLOCK_NODES" SET a $$ NX PX 100; sleep 600"#
        let (_, output) = try await run(Self.calm + " --max-ttl 100ms --timeout 4s", "sh", "-c", script)
        #expect(output.contains("raise --timeout") || output.contains("too busy"), "\(output)")
    }

    @Test(.long) func `a check that hangs is killed`() async throws {
        let check = "echo pid $$; exec sleep 600"
        let (status, output) = try await run(Self.calm + " --max-ttl 100ms --timeout 8s", check: check, "sh", "-c", Self.locker)
        #expect(status == 2 && output.contains("the check did not end within 8s"), "\(output)")
        let pid = try #require(output.firstMatch(of: /pid (\d+)/).flatMap { Int32($0.1) })
        #expect(try ProcessTable.alive(among: [pid]).isEmpty)
    }

    @Test(arguments: [("./missing", "true"), ("true", "./missing")])
    func `a missing command or check is refused at once`(command: String, check: String) async throws {
        let (status, output) = try await run(Self.calm, check: check, command)
        #expect(status == 64 && output.contains("./missing was not found"), "\(output)")
    }

    /// `redlock run` puts its guard and its command into process groups of their own.
    /// The variables for a `pkill` that refuses its options, as Apple's does with `-s`.
    private func applesPkill() throws -> [String: String] {
        let pkill = program.folder.appending(path: "pkill")
        try Data("#!/bin/sh\nexit 2\n".utf8).write(to: pkill)
        chmod(pkill.path, 0o700)
        let path = ProcessInfo.processInfo.environment["PATH"] ?? ""
        return ["PATH": "\(program.folder.path):\(path)"]
    }

    @Test(arguments: [(SIGINT, false), (SIGKILL, false), (SIGKILL, true)])
    func `a script is frozen with all its processes, and a signal leaves none`(signal: Int32, hasApplesPkill: Bool) async throws {
        let script = #"while :; do "$0" run a -- sleep 600; done"#
        let run = try await start(
            "--nodes 1 --processes 1 --nemesis holder-pause --max-ttl 60s", ["sh", "-c", script, Self.redlock],
            variables: hasApplesPkill ? applesPkill() : [:])
        #expect(try await eventually(within: .seconds(60)) { try program.text().contains("stopped while it holds a") })
        let children = try ProcessTable.descendants(of: run.pid)
        // Only the watchdog, the node and the storage go on.
        #expect(try await eventually { try ProcessTable.descendants(of: run.pid).values.count { !"TZ".contains($0) } == 3 })
        kill(run.pid, signal)
        #expect(await run.waitUntilGone(seconds: 60))
        #expect(run.exitCode == (signal == SIGINT ? 3 : nil))
        #expect(try await eventually { try ProcessTable.alive(among: children.keys).isEmpty })
    }
}
