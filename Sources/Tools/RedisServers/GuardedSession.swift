import Dispatch
import Foundation
import Synchronization

/// A user's program with all that it starts, which is frozen, stopped and killed as one, like a container.
///
/// Signalling the program's process group is not enough, because `redlock run` and `timeout` make groups of their own. Those
/// groups stay in the program's session, which only a daemon that calls `setsid` leaves.
package final class GuardedSession: Sendable {
    private let leader: GuardedProcess
    private let members: SessionMembers
    private let reading = DispatchGroup()

    /// Output without a line break is reported in pieces of about this size.
    private static let lineLimit = 65_536

    /// Starts a program with an empty standard input.
    ///
    /// - Parameter report: called on another thread with each line of the program's output and errors.
    package init(_ program: String, _ arguments: [String], environment: [String: String], report: @escaping @Sendable (String) -> Void)
        throws
    {
        let pipe = Pipe.closedOnExec()
        let members = SessionMembers()
        self.members = members
        leader = try GuardedProcess(program, arguments, environment: environment, output: .pipe(pipe)) { members.end(session: $0) }
        leader.closeInput()
        reading.enter()
        Thread.detachNewThread { [reading] in
            Self.readLines(from: pipe.fileHandleForReading, report)
            reading.leave()
        }
    }

    /// How the program ended, or nil while any process of its session is left.
    package var termination: ChildProcess.Termination? { leader.termination }

    package func pause() { members.signalAll(SIGSTOP, session: leader.pid) }

    package func resume() { members.resume(session: leader.pid) }

    /// Resumes only the *jobs*, which have process groups of their own, like the command of `redlock run`. Returns false if there is none.
    package func resumeJobs() -> Bool { members.resumeOtherGroups(session: leader.pid) }

    /// Sends SIGTERM to every process. Each may take its time, even if the script that started it ends at once.
    package func terminate() { members.terminate(session: leader.pid) }

    /// Kills what is left, and waits for the rest of the output.
    package func kill() async {
        members.signalAll(SIGKILL, session: leader.pid)
        await leader.kill()
        // A daemon may keep the pipe open.
        await BlockingQueue().run { _ = self.reading.wait(timeout: .now() + 5) }
    }

    private static func readLines(from file: FileHandle, _ report: (String) -> Void) {
        var buffer = [UInt8](repeating: 0, count: lineLimit)
        var rest: [UInt8] = []
        while true {
            let count = read(file.fileDescriptor, &buffer, lineLimit)
            if count < 0, errno == EINTR { continue }
            if count <= 0 { break }
            var lines = (rest + buffer[..<count]).split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
            rest = lines[lines.count - 1].count < lineLimit ? Array(lines.removeLast()) : []
            for line in lines { report(String(decoding: line, as: UTF8.self)) }
        }
        if !rest.isEmpty { report(String(decoding: rest, as: UTF8.self)) }
        try? file.close()
    }
}
