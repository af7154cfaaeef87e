import Redlock
import Synchronization

@testable import Shop

/// A ledger in memory.
final class MemoryLedger: Ledger {
    let isDown = Atomic(false)
    private let guardian = FencingGuard()
    private let entries: Mutex<[String: String]>

    init(_ contents: [String: String] = [:]) { entries = Mutex(contents) }

    /// Lets a test look without a token, because a read with a token raises the fence.
    var contents: [String: String] { entries.withLock { $0 } }

    func get(_ key: String, fencingToken: UInt64) async throws -> String? {
        try checkConnection()
        return try guardian.write(key, fencingToken: fencingToken) { entries.withLock { $0[key] } }
    }

    func set(_ key: String, to value: String, fencingToken: UInt64) async throws {
        try checkConnection()
        try guardian.write(key, fencingToken: fencingToken) { entries.withLock { $0[key] = value } }
    }

    private func checkConnection() throws {
        if isDown.load(ordering: .relaxed) { throw RedlockError(.unreachable, "the ledger is down") }
    }
}

/// A thread-safe counter.
final class Counter: Sendable {
    private let box = Mutex(0)
    var count: Int { box.withLock { $0 } }
    func add() { box.withLock { $0 += 1 } }
}
