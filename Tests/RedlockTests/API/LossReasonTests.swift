import NIOEmbedded
import RedlockCore
import RedlockNode
import RedlockTesting
import TestSupport
import Testing

@testable import Redlock

/// A holder that must stop is given the reason.
@Suite("Reasons of losses", .takesTurns, .timeLimit(.minutes(5)), .namesSeed)
struct LossReasonTests {
    @Test("the reason names a paused process, although all nodes answer")
    func paused() async throws {
        try await inEachOrder { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("job", ttl: .seconds(1)) { lease in
                    await fleet.pause(redlock)
                    await fleet.advance(by: .seconds(2))
                    await fleet.resume(redlock)
                    #expect(await lease.waitForLoss() == .paused)
                }
            }
            #expect(
                error?.code == .lost && error?.message.contains("this process did not run for 2 s") == true, "\(String(describing: error))")
            await redlock.shutdown()
        }
    }

    @Test("an error that nodes answer to an extension is in the reason")
    func complaint() async throws {
        try await inEachOrder { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            let lease = try await redlock.acquire("job", ttl: .seconds(5), options: .extending)
            await fleet.complain("OOM command not allowed when used memory > 'maxmemory'.")
            let loss = await lease.waitForLoss()
            #expect(loss == .unreachable)
            let reason = loss?.description ?? ""
            #expect(fleet.urls.contains { reason.contains("not renewed, because \($0)") } && reason.contains("out of memory"), "\(reason)")
            await fleet.complain(nil)
            await lease.release()
            await redlock.shutdown()
        }
    }

    @Test("eviction is not blamed where no node may evict")
    func wiped() async throws {
        try await withVirtualClient(nodes: 1) { fleet, redlock in
            let lease = try await redlock.acquire("job", ttl: .seconds(5), options: .extending)
            await fleet.take("job")
            #expect(await lease.waitForLoss()?.description == LeaseLoss.refused.description)
            await lease.release()
        }
    }

    @Test("a pause explains a loss only if the lease had to be extended in it")
    func watch() {
        func at(_ milliseconds: Int64) -> Instant { Instant(nanoseconds: milliseconds * 1_000_000) }
        let watch = LatenessMonitor(on: EmbeddedEventLoop())
        for time in [0, 500, 1_000, 10_000, 10_001] { watch.recordRun(at: at(Int64(time))) }
        let ttl = Nanoseconds.seconds(5)
        #expect(watch.standstill(over: at(4_000), ttl: ttl, at: at(10_001)) == .seconds(9))
        #expect(watch.standstill(over: at(9_900), ttl: ttl, at: at(10_001)) == nil, "the timer was a little late")
        #expect(watch.standstill(over: at(900), ttl: ttl, at: at(10_001)) == nil)
        #expect(watch.standstill(over: at(10_500), ttl: ttl, at: at(20_001)) == .seconds(10), "just now")
    }
}
