import CommandOutput
import Redlock
import RedlockCore
import RedlockNode

/// An operator's changes to the record of a job.
extension Deployment {
    /// Makes a change, and returns when a quorum has stored it.
    func change(job name: String, _ change: JobChange) async throws -> JobChange.Outcome {
        var configuration = configuration
        configuration.connection.clientName = "redlock-cli"
        let redlock = try Redlock.withoutLogging(configuration)
        let outcome: JobChange.Outcome
        do {
            outcome = try await redlock.change(job: name, change, waiting: configuration.waitingForNodes ?? configuration.waiting)
        } catch {
            await redlock.shutdown()
            let reasons = error.nodes.filter { $0.reason != nil }.map { "  \($0)" }
            throw CommandFailure(status: ExitStatus.unavailable, messages: [error.message] + reasons)
        }
        await redlock.shutdown()
        return outcome
    }

    /// Lets cron repeat the job with this name, if its record says that it has completed. Returns false for any other lock.
    func reopen(job name: String) async throws -> Bool {
        // Most locks are no jobs, and must be released even if the nodes are paused or deny the record.
        let commands = [["GET", prefix + JobRecord.namePrefix + name].asBytes, ["TIME"].asBytes]
        let answers = await NodeConnections(self).queryUnchecked { node, _ throws(NodeFault) -> (record: JobRecord, timeMs: Int64)? in
            let replies = try await node.replies(to: commands)
            guard case .bulk(let value) = replies[0], let time = replies[1].serverTime else { return nil }
            return JobRecord(value: value).map { ($0, time.wholeMilliseconds) }
        }
        let copies = answers.compactMap { try? $0.get() }
        guard let timeMs = copies.first?.timeMs, JobRecord.merged(copies.map(\.record), at: timeMs)?.isClosed(at: timeMs) == true else {
            return false
        }
        guard case .changed = try await change(job: name, .reopen) else { return false }
        return true
    }
}
