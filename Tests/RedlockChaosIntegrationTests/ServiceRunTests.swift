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
    /// Takes locks as another library would.
    private static let locker = #"while :; do redis-cli -u "$REDLOCK_NODES" SET a $$ NX PX 100 >/dev/null 2>&1; sleep 0.2; done"#
    private static let calm = "--nodes 1 --processes 1 --nemesis none --duration 1ms"

    private let program: ChaosProgram

    init() throws { program = try ChaosProgram() }

    private func start(_ options: String, check: String = "true", _ command: [String]) async throws -> GuardedProcess {
        let options = options.split(separator: " ").map(String.init) + ["--report", program.folder.path, "--check", check]
        return try await program.start(["test"] + options + ["--"] + command, ["REDLOCK_PASSWORD": "not-for-these", "OWN": "inherited"])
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

    /// A freeze does no harm if it comes before the holder's read or after its write, so a seed may miss.
    @Test func `the example fails without fencing`() async throws {
        for seed in 1...4 {
            let (status, output) = try await run(
                Self.freezes + " --seed \(seed)", check: "'\(Self.invoiceCheck)'", Self.invoices, "--unfenced")
            if status == 0 { continue }
            #expect(status == 1 && output.contains(/broken: the check ended .* was issued twice/), "\(output)")
            return
        }
        Issue.record("no seed found a repeated invoice")
    }
    #endif

    @Test func `a copy gets its variables, and one that crashes fails the run`() async throws {
        let script = "echo $CHAOS_PROCESS $REDLOCK_MAX_TTL $OWN ${REDLOCK_PASSWORD-unset}; exit 7"
        let (status, output) = try await run(Self.calm, "sh", "-c", script)
        #expect(status == 1 && output.contains("copy 1 ended by itself with exit code 7"), "\(output)")
        #expect(output.contains("1 2s inherited unset") && output.contains("--check true -- sh -c '\(script)'"), "\(output)")
    }

    @Test func `a run without a lock is unknown`() async throws {
        let (status, output) = try await run(Self.calm + " --timeout 1s", "true")
        #expect(status == 3 && output.contains("no copy took a lock"), "\(output)")
    }

    @Test func `a run whose leases outlast its faults is unknown`() async throws {
        let (status, output) = try await run(Self.calm, "sh", "-c", Self.locker.replacing("PX 100", with: "EX 30"))
        #expect(status == 3 && output.contains("add --max-ttl 30s"), "\(output)")
    }

    @Test func `a holder that hangs and keeps extending does not count as locks that resume`() async throws {
        let commands = #"MULTI\nSET a x NX PX 100\nPEXPIRE a 600000\nEXEC\n"#
        let script = #"while :; do printf '\#(commands)' | redis-cli -u "$REDLOCK_NODES"; sleep 0.5; done"#
        let (status, output) = try await run(Self.calm + " --max-ttl 100ms --timeout 8s", "sh", "-c", script)
        #expect(status == 1 && output.contains("broken: no copy took a lock within"), "\(output)")
    }

    @Test func `a check that hangs is killed`() async throws {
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
    @Test(arguments: [SIGINT, SIGKILL])
    func `a script is frozen with all its processes, and a signal leaves none`(signal: Int32) async throws {
        let script = #"while :; do "$0" run a -- sleep 600; done"#
        let run = try await start("--nodes 1 --processes 1 --nemesis holder-pause --max-ttl 60s", ["sh", "-c", script, Self.redlock])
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
