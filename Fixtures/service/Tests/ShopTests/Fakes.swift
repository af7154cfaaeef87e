import Redlock
import Synchronization

@testable import Shop

/// An in-memory ledger. Tests use it because `RedisFencingGuard` doesn't work with a `TestFleet`.
final class MemoryLedger: Ledger {
    let isDown = Atomic(false)
    private let guardian = FencingGuard()
    private let entries: Mutex<[String: String]>

    init(_ contents: [String: String] = [:]) { entries = Mutex(contents) }

    /// The stored entries. Unlike `get`, reading this property doesn't raise any fence.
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
