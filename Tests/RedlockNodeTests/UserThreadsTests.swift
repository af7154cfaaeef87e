import Foundation
import Synchronization
import TestSupport
import Testing

@testable import RedlockNode

/// The caller of `UserThreads` is usually an event loop, so it must never have to run the job itself.
@Suite(.takesTurns, .timeLimit(.minutes(1))) struct UserThreadsTests {
    /// - Parameter granted: how many threads the system starts before it refuses all others.
    @Test(arguments: [0, 1, 2])
    func `jobs run on another thread, also when the system refuses threads`(granted: Int) async {
        let requests = Atomic(0)
        let threads = UserThreads { body in
            requests.add(1, ordering: .relaxed).newValue <= granted ? SystemThread.start(body) : EAGAIN
        }
        for _ in 0..<3 {
            let ranInsideCall = await withCheckedContinuation { continuation in
                let marker = UUID().uuidString
                Thread.current.threadDictionary[marker] = true
                threads.run { continuation.resume(returning: Thread.current.threadDictionary[marker] != nil) }
                Thread.current.threadDictionary[marker] = nil
            }
            #expect(!ranInsideCall)
        }
    }

    @Test func `a serial queue keeps the order of its jobs`() async {
        let queue = SerialUserQueue()
        let (numbers, output) = AsyncStream.makeStream(of: Int.self)
        for number in 0..<1_000 { queue.run { output.yield(number) } }
        queue.run { output.finish() }
        #expect(await numbers.reduce(into: []) { $0.append($1) } == Array(0..<1_000))
    }
}
