import Foundation
import RedisServers
import TestSupport
import Testing

@testable import RedlockCLI

extension EndToEnd {
    /// Tells all stories with one ending at the same time, on three servers and under one `redlock watch` with its default settings.
    @Suite("Each kind of lock and each ending, on real servers", .takesTurns, .long, .timeLimit(.minutes(10)))
    struct LockStoryServerTests {
        private static let patience = Duration.seconds(120)

        /// The servers and the processes of one test.
        private final class Stage {
            let fleet: RedisFleet
            let program: Program
            let log = EventLog()
            /// The holders work until this file exists.
            let end = EventLog()
            private var processes: [Program.Running] = []

            init(_ fleet: RedisFleet) {
                self.fleet = fleet
                // A job's ttl is raised to maxTTL.
                program = Program(nodes: fleet.urls, variables: ["REDLOCK_QUARANTINE": "false", "REDLOCK_MAX_TTL": "30s"])
            }

            func start(_ arguments: [String], _ path: String = Program.path) throws -> Program.Running {
                processes.append(try program.start(arguments, path))
                return processes[processes.count - 1]
            }

            func onAllNodes(_ command: String...) async throws { for server in fleet.servers { _ = try await server.command(command) } }

            /// Starts the story's holder. Another library's key has no process.
            func startHolder(of story: LockStory) async throws -> Program.Running? {
                let options: [String]
                switch story.kind {
                case .foreign:
                    try await onAllNodes("SET", story.lock, "another-library's-token", "PX", "600000")
                    return nil
                case .leader, .everyJob: return try startRole(of: story, named: "old", until: end.path)
                case .fenced: options = []
                case .unfenced: options = ["--no-fencing"]
                case .reader: options = ["--shared"]
                case .permit: options = ["--permits", "1"]
                case .heldSet: options = ["zz-free"]
                case .waitingSet: options = ["zz-taken"]
                case .cronJob: options = ["--once-per", "24h", "--at", String(clockTime(.now).prefix(5))]
                case .atLeast: options = ["--at-least", "1h"]
                case .readerAtLeast: options = ["--shared", "--at-least", "25s"]
                }
                let work = ["sh", "-c", "until [ -e \"$0\" ]; do sleep 1; done", end.path]
                let wait = story.kind == .cronJob ? [] : ["--wait", "10m"]
                return try start(["run", story.resource] + options + wait + ["--name", "old", "--"] + work)
            }

            func startHeir(of story: LockStory) throws -> Program.Running {
                if story.kind == .leader { return try startRole(of: story, named: "heir", until: end.path + ".never") }
                let permits = story.kind == .permit ? ["--permits", "1"] : []
                return try start(["run", story.resource] + permits + ["--name", "heir", "--wait", "10m", "--", "sleep", "600"])
            }

            private func startRole(of story: LockStory, named name: String, until file: String) throws -> Program.Running {
                let arguments = [story.kind == .leader ? "lead" : "every", fleet.urls.joined(separator: ","), story.resource, name, file]
                return try start(arguments, builtProgram("Role", unless: "REDLOCK_ROLE"))
            }

            /// The events of the watch about a lock, each with the client that it names.
            func events(of lock: String) -> [String] {
                log.lines.filter { $0.contains("\"resource\":\"\(lock)\"") }.compactMap { try? JSONOutput($0) }.map { event in
                    [event["event"], event["holder_name"]].compactMap { $0 as String? }.joined(separator: " ")
                }
            }

            var summaries: [String] { log.lines.filter { $0.contains("\"summary\"") } }

            /// Waits until the watch has read the nodes again.
            func awaitLook() async throws {
                let before = summaries.count
                try await eventually("another look", within: patience, every: .milliseconds(200)) { summaries.count >= before + 2 }
            }

            func clear() async {
                for process in processes { process.signal(SIGKILL) }
                for process in processes { _ = await process.end }
                log.remove()
                end.remove()
            }
        }

        @Test(arguments: LockStory.Ending.allCases) func `the commands tell the truth`(ending: LockStory.Ending) async throws {
            try await withRedisFleet(3) { fleet in
                let stage = Stage(fleet)
                do { try await tell(LockStory.all(ending), on: stage) } catch { Issue.record(error, "\(stage.log.lines.suffix(30))") }
                await stage.clear()
            }
        }

        private func tell(_ stories: [LockStory], on stage: Stage) async throws {
            let ending = stories[0].ending
            try await stage.onAllNodes("SET", "zz-taken", "another-library's-token", "PX", "600000")
            _ = try stage.start(["-c", "exec \(Program.path) watch --json >\(stage.log.path)"], "/bin/sh")
            try await stage.awaitLook()
            var holders: [LockStory.Kind: Program.Running] = [:]
            var heirs: [Program.Running] = []
            for story in stories { holders[story.kind] = try await stage.startHolder(of: story) }
            try await eventually("all holders", within: Self.patience, every: .milliseconds(200)) {
                stories.allSatisfy { !stage.events(of: $0.lock).isEmpty }
            }
            for story in stories where story.hasHeir { heirs.append(try stage.startHeir(of: story)) }
            try await expectAgreement(on: stories, stage, areHeirsAlive: true)
            if ending == .killed || ending == .frozen { try await awaitExtension(ofReadersIn: stories, stage) }
            try await stage.awaitLook()
            let earlier = stories.map { stage.events(of: $0.lock).count }

            switch ending {
            case .released, .handedOver:
                try "".write(toFile: stage.end.path, atomically: false, encoding: .utf8)
                holders[.waitingSet]?.signal(SIGTERM)
                try await stage.onAllNodes("DEL", LockStory.Kind.foreign.rawValue)
            case .killed, .frozen:
                for holder in holders.values { holder.signal(ending == .killed ? SIGKILL : SIGSTOP) }
                try await stage.onAllNodes("PEXPIRE", LockStory.Kind.foreign.rawValue, "25000")
            case .forced:
                for story in stories {
                    let release = try await stage.program("release", story.lock, "--force", "--yes", "--json")
                    let named: [String] = release["sharing_names"] ?? Array(Set(release["nodes.holder_name"] as [String]? ?? []))
                    #expect(release.status == 0 && named == story.holders, "\(story): \(release)")
                }
            case .waiterKilled:
                for heir in heirs { heir.signal(SIGKILL) }
                try await expectAgreement(on: stories, stage, areHeirsAlive: false)
            }

            func events(_ index: Int) -> [String] { Array(stage.events(of: stories[index].lock).dropFirst(earlier[index])) }
            try await eventually("all endings", within: Self.patience, every: .milliseconds(500)) {
                stories.indices.allSatisfy { events($0).count >= stories[$0].events.count }
            }
            try await stage.awaitLook()
            for (index, story) in stories.enumerated() { #expect(story.isTold(by: events(index)), "\(story): \(events(index))") }
            #expect(!stage.log.lines.contains { $0.contains("turnstile") })
            for story in stories.filter(\.isJob) {
                let outcome: String? = try await stage.program("inspect", story.resource, "--json")["locks.0.job.outcome"]
                #expect(story.outcomes.contains(outcome ?? ""), "\(story): \(outcome ?? "no job")")
            }
        }

        /// Expects that `inspect`, `list`, `watch` and a refused `run` all show the holder, and the heir while it lives.
        private func expectAgreement(on stories: [LockStory], _ stage: Stage, areHeirsAlive: Bool) async throws {
            func waiters(_ story: LockStory) -> [String] { areHeirsAlive ? story.waiters : [] }
            func names(in output: Program.Result, at row: String) -> [String] {
                output["\(row).sharing_names"] ?? (output["\(row).holder_name"] as String?).map { [$0] } ?? []
            }
            var inspected: Program.Result?
            try await eventually("the waiters and the running jobs in inspect", within: Self.patience, every: .milliseconds(500)) {
                let output = try await stage.program.start(["inspect", "--json"] + stories.map(\.resource)).end
                inspected = output
                return stories.enumerated().allSatisfy { index, story in
                    let isRunning = !story.isJob || output["locks.\(index).job.outcome"] == "running"
                    return isRunning && output["locks.\(index).waiting_names"] ?? [] == waiters(story)
                }
            }
            let inspect = try #require(inspected)
            var listed: Program.Result?
            try await eventually("the waiters in list", within: Self.patience, every: .milliseconds(500)) {
                let output = try await stage.program("list", "--json")
                listed = output
                // The set that waits is queued for the last lock.
                let queues = stories.flatMap(waiters).map { [$0] } + [["old"]]
                let hasAllLocks = Set(output["locks.resource"] ?? []) == Set(stories.map(\.lock) + ["zz-free", "zz-taken"])
                let waitingForPermit: [String] = output["semaphores.0.waiting_names"] ?? []
                return hasAllLocks && output["locks.waiting_names"] == queues && waitingForPermit == waiters(stories[0])
            }
            let list = try #require(listed)
            let resources: [String] = try #require(list["locks.resource"])
            for (index, story) in stories.enumerated() {
                let row = story.kind == .permit ? "semaphores.0.permits.0" : "locks.\(index)"
                #expect(inspect["locks.\(index).kind"] == story.shownKind && names(in: inspect, at: row) == story.holders, "\(story)")
                #expect(names(in: list, at: "locks.\(resources.firstIndex(of: story.lock) ?? 0)") == story.holders, "\(story)")
                guard story.ending == .handedOver else { continue }
                let permits = story.kind == .permit ? ["--permits", "1"] : []
                let refusal = try await stage.program.start(["run", story.resource] + permits + ["--try", "--", "true"]).end
                #expect(refusal.status == 75 && refusal.errors.contains(/[ (]old\b/) == !story.holders.isEmpty, "\(story): \(refusal)")
            }
            // The set that waits is one more client.
            let waiting = stories.flatMap(waiters).count + 1
            try await eventually("the counts of watch", within: Self.patience, every: .milliseconds(200)) {
                let summary = try JSONOutput(stage.summaries.last ?? "{}")
                return summary["held"] == resources.count && summary["waiting"] == waiting && summary["complete"] == true
            }
        }

        /// Waits until the readers have extended their shares. Before that, a dead reader looks like one that has ended within `atLeast`.
        private func awaitExtension(ofReadersIn stories: [LockStory], _ stage: Stage) async throws {
            for story in stories.filter(\.isReader) {
                nonisolated(nonsending) func shares() async throws -> String {
                    try await stage.fleet[0].cli("ZRANGE", "redlock.readers:\(story.lock)", "0", "-1", "WITHSCORES")
                }
                let before = try await shares()
                try await eventually("an extension", within: Self.patience, every: .milliseconds(200)) { try await shares() != before }
            }
        }
    }
}
