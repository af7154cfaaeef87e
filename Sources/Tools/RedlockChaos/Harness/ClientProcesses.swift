import CommandOutput
import Foundation
import RedisServers
import RedlockHistory
import Synchronization

/// The client processes. A killed one is replaced by another with the same number and links.
final class ClientProcesses: Crew {
    private struct Member {
        var process: GuardedProcess?
        var starts = 0
        /// Whether its end was our doing, so that it may be started again.
        var isMeantToBeGone = true
    }

    static let folderName = "clients"

    private let plans: [ClientPlan]
    private let program: String
    private let log: RunLog
    private let folder: ReportFolder
    private let members: Mutex<[Member]>

    init(_ plans: [ClientPlan], program: String = ClientProcesses.ownPath, folder: String, log: RunLog) {
        (self.plans, self.program, self.log) = (plans, program, log)
        self.folder = ReportFolder("\(folder)/\(Self.folderName)")
        members = Mutex(Array(repeating: Member(), count: plans.count))
    }

    /// On Linux, this leads to the program even after a new build has replaced its file.
    static var ownPath: String {
        #if os(Linux)
        "/proc/\(getpid())/exe"
        #else
        Bundle.main.executablePath ?? CommandLine.arguments[0]
        #endif
    }

    var histories: [String] {
        members.withLock { members in
            members.indices.flatMap { client in (0..<members[client].starts).map { history(of: client, $0) } }
        }
    }

    static func mayWrite(_ name: String) -> Bool { name.wholeMatch(of: /client-\d+(-\d+\.jsonl|\.log)/) != nil }

    private func historyName(of client: Int, _ start: Int) -> String { "client-\(client + 1)-\(start + 1).jsonl" }

    private func logName(of client: Int) -> String { "client-\(client + 1).log" }

    private func history(of client: Int, _ start: Int) -> String { "\(folder.path)/\(historyName(of: client, start))" }

    private func log(of client: Int) -> String { "\(folder.path)/\(logName(of: client))" }

    /// Does nothing if the client runs, or has crashed. Faults that overlap may have killed the same one, and each starts it again.
    func start(_ client: Int) async throws {
        let next = try members.withLock { members -> Int? in
            guard members[client].isMeantToBeGone, members[client].process?.isRunning != true else { return nil }
            // Under the lock, because `histories` must never lead to an earlier run's file.
            try folder.claim(historyName(of: client, members[client].starts))
            if members[client].starts == 0 { try folder.claim(logName(of: client)) }
            defer { members[client] = Member(starts: members[client].starts + 1, isMeantToBeGone: false) }
            return members[client].starts
        }
        guard let start = next else { return }
        var plan = plans[client]
        plan.history = history(of: client, start)
        // Enough numbers for a day in which each client starts every second.
        plan.firstLease = (client + 1) * 10_000_000_000_000 + start * 100_000_000 + 1
        plan.seed &+= UInt64(start)
        let process = try GuardedProcess(program, ["client", plan.json()], log: log(of: client))
        log.note(.resumed, process: client + 1)
        members.withLock { $0[client].process = process }
    }

    func kill(_ client: Int) async {
        let process = members.withLock { members in
            if members[client].process?.isRunning == true { members[client].isMeantToBeGone = true }
            return members[client].process
        }
        await process?.kill()
        // Only now: nothing of it comes after this instant.
        log.note(.died, process: client + 1)
    }

    func pause(_ client: Int) {
        log.note(.paused, process: client + 1)
        members.withLock { $0[client].process }?.pause()
    }

    func resume(_ client: Int) {
        members.withLock { $0[client].process }?.resume()
        log.note(.resumed, process: client + 1)
    }

    func tell(_ phase: ClientPhase, _ client: Int) { members.withLock { $0[client].process }?.tell(phase.rawValue) }

    func tell(_ phase: ClientPhase) { for client in plans.indices { tell(phase, client) } }

    /// The library promises to shut down within 5 s and one attempt.
    static let timeToEnd = Duration.seconds(10)

    /// Lets all end, and kills those that do not. Returns the clients that it killed.
    @discardableResult func finish() async -> [Int] {
        let running = members.withLock { members in members.indices.filter { members[$0].process?.isRunning == true } }
        return await concurrently(running) { client -> Int? in
            self.resume(client)
            self.tell(.finish, client)
            let process = self.members.withLock { $0[client].process }
            if await process?.waitUntilGone(seconds: Self.timeToEnd / .seconds(1)) != false { return nil }
            await self.kill(client)
            return client
        }.compactMap(\.self)
    }

    /// A client that ended and should not have.
    struct Crash {
        /// The lock is fine. The client could not start, or not write its history.
        let isHarnessFailure: Bool
        let sentence: String
    }

    var crashes: [Crash] {
        members.withLock { members in
            members.enumerated().compactMap { client, member in
                guard let process = member.process, !member.isMeantToBeGone, !process.isRunning, process.exitCode != 0 else { return nil }
                if process.termination.map(Interruption.explains) == true { return nil }
                if process.exitCode == HistoryFile.exitCode {
                    let file = "clients/client-\(client + 1).log"
                    return Crash(isHarnessFailure: true, sentence: "a client could not start or write its history; \(file) shows why")
                }
                let how = (process.exitCode.map { "exit code \($0)" } ?? "a signal") + lastWords(of: client)
                return Crash(isHarnessFailure: false, sentence: "client \(client + 1) exited unexpectedly with \(how)")
            }
        }
    }

    /// Why the client ended, for example because an invariant of the library did not hold.
    private func lastWords(of client: Int) -> String {
        let text = FileManager.default.contents(atPath: log(of: client)).map { String(decoding: $0, as: UTF8.self) } ?? ""
        let last = text.split(separator: "\n").last { $0.contains("Fatal error") || $0.contains("recondition failed") }
        return last.map { ": \($0)" } ?? ""
    }
}
