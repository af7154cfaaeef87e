import Foundation
import RedisServers
import Synchronization

/// The copies of a user's command. One that was killed, or has ended normally, is replaced by another with the same number.
final class ServiceCopies: Crew {
    private struct Member {
        /// Nil before the start, and while a fault keeps the copy dead.
        var session: GuardedSession?
        /// How many faults keep the copy frozen.
        var pauses = 0
        var wasToldToEnd = false
        var isCrashTaken = false
    }

    /// For how long jobs run before the rest of their copy is resumed.
    static let headStart = Duration.milliseconds(400)

    private let command: [String]
    private let normalStatuses: Set<Int32>
    private let environments: [[String: String]]
    private let transcript: Transcript
    private let members: Mutex<[Member]>

    init(_ service: ServicePlan, environments: [[String: String]], transcript: Transcript) {
        command = service.command
        normalStatuses = service.normalStatuses
        self.environments = environments
        self.transcript = transcript
        members = Mutex(Array(repeating: Member(), count: environments.count))
    }

    func start(_ copy: Int) throws {
        try members.withLock { if $0[copy].session == nil { $0[copy].session = try launch(copy) } }
    }

    /// Starts the copies again that have done their work, as a single `redlock run` does.
    func restartFinished() throws {
        try members.withLock { members in
            for (copy, member) in members.enumerated() where member.pauses == 0 {
                guard let end = member.session?.termination, normalStatuses.contains(end.status) else { continue }
                members[copy].session = try launch(copy)
            }
        }
    }

    func kill(_ copy: Int) async {
        let session = members.withLock { members -> GuardedSession? in
            // A crash must stay on record.
            guard crash(of: members[copy]) == nil else { return nil }
            return members[copy].session.take()
        }
        await session?.kill()
        // The copy may have been crashing already.
        if session?.termination?.isTrap == true { members.withLock { $0[copy].session = session } }
    }

    func pause(_ copy: Int) {
        members.withLock { members in
            members[copy].pauses += 1
            members[copy].session?.pause()
        }
    }

    func resume(_ copy: Int) {
        members.withLock { members in
            members[copy].pauses -= 1
            if members[copy].pauses == 0 { members[copy].session?.resume() }
        }
    }

    /// Resumes a frozen copy's jobs ahead of `resume`, as a scheduler may. Returns whether any run now.
    func resumeJobs(of copy: Int) -> Bool {
        members.withLock { $0[copy].pauses == 1 && $0[copy].session?.resumeJobs() == true }
    }

    /// Sends SIGTERM to all copies that run.
    func terminate() {
        members.withLock { members in
            for copy in members.indices where members[copy].session?.termination == nil {
                members[copy].wasToldToEnd = true
                members[copy].session?.terminate()
            }
        }
    }

    /// Kills what is left, and waits for the rest of the output.
    func killAll() async { await concurrently(members.withLock { $0.compactMap(\.session) }) { await $0.kill() } }

    var running: [Int] {
        members.withLock { members in members.indices.filter { members[$0].session.map { $0.termination == nil } ?? false } }
    }

    var hasCrash: Bool { members.withLock { $0.contains { crash(of: $0) != nil } } }

    /// The crashes that no earlier call has returned.
    func takeNewCrashes() -> [(copy: Int, end: ChildProcess.Termination)] {
        members.withLock { members in
            members.indices.compactMap { copy in
                guard !members[copy].isCrashTaken, let end = crash(of: members[copy]) else { return nil }
                members[copy].isCrashTaken = true
                return (copy, end)
            }
        }
    }

    /// Programs differ in the status with which they answer SIGTERM, so only another signal is a crash then.
    private func crash(of member: Member) -> ChildProcess.Termination? {
        switch member.session?.termination {
        case let end? where end.isTrap: end
        case let end? where Interruption.explains(end): nil
        case .exited(let code) where normalStatuses.contains(code) || member.wasToldToEnd: nil
        case .killed(SIGTERM) where member.wasToldToEnd: nil
        case let end: end
        }
    }

    private func launch(_ copy: Int) throws -> GuardedSession {
        try GuardedSession(command[0], Array(command.dropFirst()), environment: environments[copy]) { [transcript] in
            transcript.add($0, from: "copy \(copy + 1)")
        }
    }
}

extension ChildProcess.Termination {
    /// Whether this is a shell's status for a program that is not executable, or not found.
    var isFailureToStart: Bool { status == 126 || status == 127 }

    /// Whether the program has trapped. A wrapper script reports that as 128 plus the signal.
    fileprivate var isTrap: Bool { [SIGILL, SIGTRAP, SIGABRT, SIGBUS, SIGFPE, SIGSEGV].contains(status - 128) }

    var text: String {
        switch self {
        case .exited(let code): "exit code \(code)"
        case .killed(let signal): "signal \(signal)"
        }
    }
}
