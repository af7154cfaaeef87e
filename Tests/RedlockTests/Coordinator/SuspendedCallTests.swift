import TestSupport
import Testing

@testable import Redlock

@Suite(.takesTurns, .timeLimit(.minutes(5))) struct SuspendedCallTests {
    /// The result of a task, which is deallocated with that task.
    private final class TaskResult: Sendable {
        private let isGone: Shared<Bool>

        init(isGone: Shared<Bool>) { self.isGone = isGone }

        deinit { isGone.withLock { $0 = true } }
    }

    /// The task of an `async let` is freed whatever refers to it, so a reference that is released later corrupts memory.
    @Test func `a call that was answered has no reference to its task`() async throws {
        try await withClient { _, redlock in
            let lateCopy = Shared<SuspendedCall<Void>?>(nil)
            let isGone = Shared(false)
            Task {
                await redlock.runtime.coordinators[0].submitAndAwaitAnswer { (call: SuspendedCall<Void>) in
                    lateCopy.withLock { $0 = call }
                    return .whenWritten(isPaced: false, call)
                }
                return TaskResult(isGone: isGone)
            }
            try await eventually("the task is deallocated") { isGone.withLock { $0 } }
            #expect(lateCopy.withLock { $0 != nil })
        }
    }
}
