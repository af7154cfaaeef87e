import Foundation
import RedlockTesting
import Synchronization
import TestSupport
import Testing

@testable import Redlock

@Suite(.takesTurns, .timeLimit(.minutes(2))) struct OutageReadingTests {
    @Test func `reading an outage while it ends does not trap`() async {
        await #expect(processExitsWith: .success) {
            try await withClient { _, redlock in
                let coordinator = redlock.runtime.coordinators[0]
                let outage = RedlockError(.unreachable, "no quorum")
                Thread.detachNewThread {
                    while true { coordinator.outage.withLock { $0 = $0 == nil ? outage : nil } }
                }
                for change in 0..<200 {
                    while (redlock.outage == nil) == change.isMultiple(of: 2) {}
                }
            }
        }
    }
}
