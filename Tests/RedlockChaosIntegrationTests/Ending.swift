import Foundation
import Testing

/// One way in which a command of `redlock-chaos` ends, and what it must report then.
struct Ending: Sendable, CustomTestStringConvertible {
    enum Event: Sendable {
        case none
        case signal(Int32)
        /// Two signals that arrive together, however busy the machine is.
        case twoSignals
        /// Ctrl-C, again and again, while the harness is stuck in writing its report.
        case impatience
        /// The time of `timeout` runs out.
        case timeout
        /// The server that the harness has started last, which is the storage, is killed.
        case deadStorage
    }

    enum Folder: Sendable {
        case new
        /// It has the report of a broken run, and a user's files.
        case reused
        /// A directory is in the place of verdict.json.
        case unwritable
    }

    let name: String
    let arguments: [String]
    /// A line of shell that starts the harness, which is `"$@"`.
    var launch = #"exec "$@""#
    var folder = Folder.new
    /// The progress message to wait for before the event. If empty, the event comes as soon as the harness handles signals.
    var stage = ""
    var event = Event.none
    var status: Int32
    /// A part of the verdict's reason, or of the output of a command without a report folder.
    var words: String

    var testDescription: String { "\(arguments[0]): \(name)" }
    var hasFolder: Bool { ["test", "run", "failover"].contains(arguments[0]) }
}

extension Ending {
    /// Takes locks as another library would.
    static let locker = #"while :; do redis-cli -u "$REDLOCK_NODES" SET a $$ NX PX 100 >/dev/null 2>&1; sleep 0.2; done"#
    private static let killStorage = #"redis-cli -u "$CHAOS_STORAGE" SHUTDOWN NOSAVE"#

    private static func words(_ line: String) -> [String] { line.split(separator: " ").map(String.init) }

    static func test(for duration: String = "1ms", copies: Int = 1, check: String = "true", _ script: String = locker) -> [String] {
        let options = words("test --nodes 1 --processes \(copies) --nemesis none --max-ttl 100ms --duration \(duration)")
        return options + ["--check", check, "--", "sh", "-c", script]
    }

    private static func run(for duration: String = "1ms") -> [String] {
        words("run --nodes 1 --clients 1 --resources 1 --nemesis none --max-ttl 1s --duration \(duration)")
    }

    static let all = shared(by: test(for:)) + shared(by: run(for:)) + ofTest + onLinux

    private static func test(for duration: String) -> [String] { test(for: duration, copies: 1) }

    private static func shared(by command: (_ duration: String) -> [String]) -> [Ending] {
        let short = command("1ms")
        let long = command("1h")
        let faults = "— faults"
        return [
            Ending(name: "normally, with --json", arguments: [short[0], "--json"] + short.dropFirst(), status: 0, words: ""),
            Ending(name: "SIGTERM", arguments: long, stage: faults, event: .signal(SIGTERM), status: 3, words: "by SIGTERM"),
            Ending(name: "SIGHUP at the start", arguments: long, stage: "starting", event: .signal(SIGHUP), status: 3, words: "by SIGHUP"),
            Ending(
                name: "Ctrl-C, with a closed output", arguments: long, launch: #"exec "$@" >&-"#, stage: faults, event: .signal(SIGINT),
                status: 3, words: "by SIGINT"),
            Ending(
                name: "a killed storage", arguments: command("5s"), stage: faults, event: .deadStorage, status: 2, words: "during the run"),
            Ending(name: "two signals at once", arguments: long, stage: faults, event: .twoSignals, status: 3, words: "interrupted by"),
            Ending(name: "a second Ctrl-C", arguments: long, stage: faults, event: .impatience, status: 130, words: "was killed"),
            Ending(
                name: "SIGHUP under nohup", arguments: short, launch: #"exec nohup "$@""#, stage: "starting", event: .signal(SIGHUP),
                status: 0, words: ""),
            Ending(
                name: "a report that cannot be written", arguments: long, folder: .unwritable, stage: faults, event: .signal(SIGTERM),
                status: 2, words: "the report cannot be written"),
            Ending(
                name: "a failed start in a reused folder", arguments: short, launch: #"ulimit -n 256; exec "$@""#, folder: .reused,
                status: 2, words: "the hard limit is 256"),
        ]
    }

    private static var ofTest: [Ending] {
        let crashBeforeOutage = """
            if [ "$CHAOS_PROCESS" = 1 ]; then until [ -e "$CHAOS_FOLDER/ready" ]; do sleep 0.1; done; exit 9; fi
            trap '\(killStorage); exit' TERM; touch "$CHAOS_FOLDER/ready"; \(locker)
            """
        let hangWithoutOneNode = """
            set -- $(echo "$REDLOCK_NODES" | tr , ' '); redis-cli -u "$3" SHUTDOWN NOSAVE
            for node in "$1" "$2"; do redis-cli -u "$node" SET a $$ NX PX 100; done; exec sleep 600
            """
        let threeNodes = words("test --nodes 3 --processes 1 --nemesis none --max-ttl 100ms --duration 1ms --timeout 10s --check true")
        return [
            Ending(
                name: "a hang, with one of three nodes dead", arguments: threeNodes + ["--", "sh", "-c", hangWithoutOneNode], status: 1,
                words: "node 3 has ended"),
            Ending(
                name: "SIGTERM during the check", arguments: test(check: "sleep 600"), stage: "— checking", event: .signal(SIGTERM),
                status: 3, words: "before the check had decided (interrupted by SIGTERM)"),
            Ending(
                name: "a failed check, and a report that cannot be written", arguments: test(check: "echo sold twice; false"),
                folder: .unwritable, status: 1, words: "sold twice; the report cannot be written"),
            Ending(
                name: "a dead database crashes a copy", arguments: test("\(killStorage); exit 9"), status: 2, words: "stopped responding"),
            Ending(
                name: "a dead database fails the check", arguments: test(check: "\(killStorage); echo no seats; false"), status: 2,
                words: "not blamed for this: the check ended with exit code 1: no seats"),
            Ending(name: "the database dies after a crash", arguments: test(copies: 2, crashBeforeOutage), status: 1, words: "exit code 9"),
        ]
    }

    /// These need `timeout` or /proc.
    private static var onLinux: [Ending] {
        #if os(Linux)
        let underTimeout = [test(for: "1h"), run(for: "1h")].map {
            Ending(
                name: "under timeout", arguments: $0, launch: #"exec timeout --preserve-status 1h "$@""#, stage: "— faults",
                event: .timeout, status: 3, words: "by SIGTERM")
        }
        let others: [(line: String, status: Int32, words: String)] = [
            ("failover --kind address", 3, "by SIGTERM"), ("suite quick", 3, "by SIGTERM"), ("heirs --minutes 60", 3, "by SIGTERM"),
            ("simulate --minutes 60 --json", 143, #"{"interrupted":"SIGTERM","from":1,"#), ("simulate --mutants", 143, "mutants caught"),
            ("explore", 143, " scopes, "), ("nightly", 143, "not run"), ("baseline", 143, "some were not run"),
        ]
        return underTimeout
            + others.map { Ending(name: $0.line, arguments: words($0.line), event: .signal(SIGTERM), status: $0.status, words: $0.words) }
        #else
        return []
        #endif
    }
}
