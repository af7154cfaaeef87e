import Logging
import NIOCore
import Redlock
import RedlockCore
import RedlockNode
import RedlockTesting
import Synchronization
import TestSupport
import Testing

/// Much time passes at once. On a machine that was suspended, the clock of the leases goes on, and the timers do not.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct LateTimerTests {
    private final class Suspension: Sendable {
        private let nanoseconds = Atomic<Int64>(0)

        func pass(_ time: Nanoseconds) { nanoseconds.add(time.count, ordering: .relaxed) }
        var total: Nanoseconds { Nanoseconds(nanoseconds.load(ordering: .relaxed)) }
    }

    private func withSuspension(_ body: @escaping @Sendable (TestFleet, Suspension, Redlock) async throws -> Void) async throws {
        try await inEachOrder { fleet in
            let suspension = Suspension()
            let virtual = ClientEnvironment.current
            let suspended = ClientEnvironment(
                now: { virtual.now() + suspension.total }, wallClock: virtual.wallClock, entropy: virtual.entropy,
                transport: virtual.transport, runUserCode: virtual.runUserCode, makeEventLoop: virtual.makeEventLoop)
            let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
            let redlock = try Redlock(fleet.configuration, logger: logger, on: nil, in: suspended)
            try await body(fleet, suspension, redlock)
            await redlock.shutdown()
        }
    }

    @Test func `a holder is told when the machine wakes, and not when the timer would have come`() async throws {
        try await withSuspension { fleet, suspension, redlock in
            let lease = try await redlock.acquire("r", ttl: .seconds(60), options: .manual)
            await fleet.settle()
            suspension.pass(.seconds(120))
            #expect(!lease.isValid)
            let woke = fleet.elapsed
            #expect(await lease.waitForLoss() == .paused)
            #expect(fleet.elapsed - woke < .seconds(2), "it waited for the timer at the end of the lease")
        }
    }

    @Test func `a body that releases its lock after the end of validity returns nothing`() async throws {
        try await withSuspension { _, suspension, redlock in
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("r", ttl: .seconds(60)) { lease in
                    suspension.pass(.seconds(120))
                    await lease.release()
                    return 1
                }
            }
            #expect(error?.code == .lost)
        }
    }

    private struct SoldOut: Error {}

    @Test func `a body that fails after the end of validity reports the loss, with its own error inside`() async throws {
        try await withSuspension { _, suspension, redlock in
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("r", ttl: .seconds(60)) {
                    suspension.pass(.seconds(120))
                    throw SoldOut()
                }
            }
            #expect(error?.code == .lost && error?.underlyingError is SoldOut)
        }
    }
}
