import Foundation
import RedlockCore
import RedlockHistory

/// What the clients write, read while they write it.
struct ClientFiles: Sendable {
    var readAt = Instant(nanoseconds: 0)
    /// Lines that are no operations.
    private(set) var unreadable: [String] = []
    private(set) var operations = 0, granted = 0, refused = 0
    /// How often a client has said that it is in this phase, or has done what it asks for.
    private(set) var said: [ClientPhase: Int] = [:]
    /// When each process was last granted a lock.
    private(set) var lastGrant: [Int: Instant] = [:]
    /// When a run of `ClientPlan.frequentJob` last ended, with any outcome.
    private(set) var lastJobRun = Instant.distantPast
    private var offsets: [String: UInt64] = [:]

    /// What is new in a file. A line that is not whole is left for the next time.
    mutating func read(_ file: String) -> [RedlockHistory.Operation] {
        guard let handle = FileHandle(forReadingAtPath: file) else { return [] }
        defer { try? handle.close() }
        try? handle.seek(toOffset: offsets[file] ?? 0)
        guard let data = try? handle.readToEnd(), let end = data.lastIndex(of: UInt8(ascii: "\n")) else { return [] }
        let complete = data[data.startIndex...end]
        offsets[file, default: 0] += UInt64(complete.count)
        do {
            let new = try History(jsonLines: String(decoding: complete, as: UTF8.self)).operations
            for operation in new { count(operation) }
            return new
        } catch {
            unreadable.append("\(file): \(error)")
            return []
        }
    }

    private mutating func count(_ operation: RedlockHistory.Operation) {
        operations += 1
        switch operation.what {
        case .granted:
            granted += 1
            lastGrant[operation.process] = operation.at
        case .refused: refused += 1
        case .job(ClientPlan.frequentJob, .completed), .job(ClientPlan.frequentJob, .failed): lastJobRun = max(lastJobRun, operation.at)
        case .note(let text): if let phase = ClientPhase(rawValue: text) { said[phase, default: 0] += 1 }
        default: break
        }
    }
}
