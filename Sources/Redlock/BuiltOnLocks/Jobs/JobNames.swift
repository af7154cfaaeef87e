import Logging
import Synchronization

/// Warns of names that clash with those of one client's jobs. A refusal would break programs that work in part.
final class JobNames: Sendable {
    /// How many calls of `every` are under way, by the bytes of the job's name.
    private let calls = Mutex<[[UInt8]: Int]>([:])

    /// Counts a call of `every`, and warns if another one has its name.
    func enter(_ name: String, in runtime: ClientRuntime) {
        guard add(1, to: name) > 1 else { return }
        runtime.coordinators[0].logger.log(
            .warning, "two calls of `every` have one name, so only one of them runs in each period; give each job its own name",
            resource: name, reason: nil)
    }

    func leave(_ name: String) { _ = add(-1, to: name) }

    /// Warns of the first lock whose key is that of a job's record.
    func check(lock name: String, in runtime: ClientRuntime) {
        guard JobRecord.isRecordName(name) else { return }
        runtime.warnOnce(of: .nameOfJobRecord, "\(JobRecord.lockNameWarning)", about: name)
    }

    private func add(_ change: Int, to name: String) -> Int {
        let key = Array(name.utf8)
        return calls.withLock { calls in
            let count = calls[key, default: 0] + change
            calls[key] = count == 0 ? nil : count
            return count
        }
    }
}
