import Foundation
import Redlock
import RedlockTesting
import TestSupport
import Testing

/// Errors as users make them for their fakes, and compare them.
@Suite(.takesTurns) struct RedlockErrorTests {
    private struct Trouble: Error { var number = 1 }

    private let error = RedlockError(
        .contended, "a fake client holds the lock", resource: "r", nodes: [NodeReport(node: "redis://a", outcome: .refused)], attempts: 2,
        elapsed: .milliseconds(30))

    @Test func `an error of one's own reads like one of the client`() {
        #expect(error.description == "contended: a fake client holds the lock (2 attempts in 30 ms)")
        #expect(error.debugDescription == "contended: a fake client holds the lock\n  redis://a  refused")
        #expect((error as any Error).localizedDescription == "a fake client holds the lock")
    }

    @Test func `the errors of a fencing guard and of the testing kit have a localized description`() async throws {
        let stale: any Error = StaleFencingToken(resource: "r", token: 33, largest: 34)
        #expect(stale.localizedDescription == "\(stale)")
        let misuse = await #expect(throws: (any Error).self) {
            try await TestFleet.inVirtualTime { await $0.stepClocks(by: .seconds(Int64.max)) }
        }
        #expect(misuse?.localizedDescription.contains("outside of the years") == true)
    }

    @Test func `a code can be caught`() async throws {
        do { throw error } catch RedlockError.lost { Issue.record("it was not lost") } catch RedlockError.contended {}
        do { throw Trouble() } catch RedlockError.contended { Issue.record("it was no error of a lock") } catch {}
        do throws(RedlockError) { throw error } catch RedlockError.contended {} catch { Issue.record("it was not caught") }
    }

    @Test func `what several nodes answered is said once`() {
        let reports = ["redis://a", "redis://b", "redis://c", "redis://d"].map { node in
            NodeReport(
                node: node, outcome: node == "redis://d" ? .granted : .failed, reason: node == "redis://b" ? "is down" : "is a replica")
        }
        let error = RedlockError(.unreachable, "too few nodes can vote", nodes: reports)
        #expect(error.description == "unreachable: too few nodes can vote; redis://a, redis://c: is a replica; redis://b is down")
    }

    @Test func `errors are equal only if everything in them is`() {
        func changed(
            _ code: RedlockError.Code = .contended, _ message: String = "a fake client holds the lock", resource: String? = "r",
            reason: String? = nil, attempts: Int = 2, elapsed: Duration = .milliseconds(30), underlying: (any Error)? = nil
        ) -> RedlockError {
            let nodes = [NodeReport(node: "redis://a", outcome: .refused, reason: reason)]
            return RedlockError(
                code, message, resource: resource, nodes: nodes, attempts: attempts, elapsed: elapsed, underlyingError: underlying)
        }
        #expect(changed() == error && changed().hashValue == error.hashValue)
        #expect(changed(.lost) != error)
        #expect(changed(.contended, "x") != error)
        #expect(changed(resource: nil) != error)
        #expect(changed(reason: "why") != error)
        #expect(changed(attempts: 3) != error)
        #expect(changed(elapsed: .zero) != error)
        #expect(changed(underlying: Trouble()) != error)
        #expect(changed(underlying: Trouble()) == changed(underlying: Trouble()))
        #expect(changed(underlying: Trouble()) != changed(underlying: Trouble(number: 2)))
    }

    @Test func `the text names the type of the body's error, but not what is in it`() {
        struct Secret: Error { let password = "hunter2" }
        let text = RedlockError(.lost, "the lease is over", underlyingError: Secret()).description
        #expect(text == "lost: the lease is over; the closure then threw Secret")
        #expect(RedlockError(.lost, "the lease is over", underlyingError: CancellationError()).description == "lost: the lease is over")
    }
}
