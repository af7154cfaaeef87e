import Dispatch
import Redlock
import TestSupport
import Testing

@Suite(.takesTurns, .timeLimit(.minutes(1))) struct FencingGuardTests {
    @Test func `two spellings of a name are two resources, as they are two locks`() throws {
        let guardian = FencingGuard()
        try guardian.write("\u{E9}", fencingToken: UInt64(7)) {}
        try guardian.write("e\u{301}", fencingToken: UInt64(5)) {}
    }

    @Test func `a holder may write any number of times, an earlier one never again`() throws {
        let guardian = FencingGuard()
        var writes: [UInt64] = []
        for token: UInt64 in [5, 5, 7] { try guardian.write("r", fencingToken: token) { writes.append(token) } }
        let stale = #expect(throws: StaleFencingToken.self) { try guardian.write("r", fencingToken: 6) { writes.append(6) } }
        #expect(stale == StaleFencingToken(resource: "r", token: 6, largest: 7))
        #expect(writes == [5, 5, 7])
    }

    @Test func `a write that suspends keeps others out until it has ended`() async throws {
        let guardian = FencingGuard()
        let (isWriting, began) = AsyncStream.makeStream(of: Void.self)
        let (mayEnd, end) = AsyncStream.makeStream(of: Void.self)
        let log = Shared<[String]>([])
        let first = Task {
            try await guardian.write("r", fencingToken: 5) {
                began.finish()
                for await _ in mayEnd {}
                log.withLock { $0.append("first") }
            }
        }
        for await _ in isWriting {}
        #expect(throws: RedlockError.self) { try guardian.write("r", fencingToken: 6) {} }
        try guardian.write("other", fencingToken: 1) {}
        let cancelled = Task { try await guardian.write("r", fencingToken: 7) { await Task.yield() } }
        cancelled.cancel()
        await #expect(throws: CancellationError.self) { try await cancelled.value }
        let second = Task {
            try await guardian.write("r", fencingToken: 8) {
                await Task.yield()
                log.withLock { $0.append("second") }
            }
        }
        // An earlier holder learns at once that a later one is there.
        while true {
            do { try guardian.write("r", fencingToken: 7) {} } catch is StaleFencingToken { break } catch { await Task.yield() }
        }
        end.finish()
        try await first.value
        try await second.value
        #expect(log.withLock { $0 } == ["first", "second"])
        try guardian.write("r", fencingToken: 8) {}
    }

    /// Runs tasks on one queue, and counts how often any of them starts or resumes.
    private final class CountingExecutor: TaskExecutor {
        let queue = DispatchQueue(label: "writes")
        let jobs = Shared(0)

        func enqueue(_ job: consuming ExecutorJob) {
            jobs.withLock { $0 += 1 }
            let job = UnownedJob(job)
            queue.async { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
        }
    }

    @Test func `the end of a write wakes one waiter, and skips those that are cancelled or stale`() async throws {
        let guardian = FencingGuard()
        let executor = CountingExecutor()
        let log = Shared<[Int]>([])
        // All writes arrive before the first one resumes.
        executor.queue.suspend()
        let writes = (0..<200).map { number in
            Task(executorPreference: executor) {
                try await guardian.write("r", fencingToken: number < 10 ? 5 : 6) {
                    for _ in 0..<3 { await Task.yield() }
                    log.withLock { $0.append(number) }
                }
            }
        }
        for write in writes[20..<30] { write.cancel() }
        executor.queue.resume()
        for write in writes { _ = await write.result }
        #expect(log.withLock { $0.sorted() } == [0] + Array(10..<20) + Array(30..<200))
        #expect(executor.jobs.withLock { $0 } < 10 * writes.count)
        try guardian.write("r", fencingToken: 6) {}
    }

    @Test func `resources do not get in each other's way`() throws {
        let guardian = FencingGuard()
        try guardian.write("a", fencingToken: 9) {}
        try guardian.write("b", fencingToken: 1) {}
    }

    @Test func `a write without a token is refused and says what to do`() {
        let error = #expect(throws: StaleFencingToken.self) { try FencingGuard().write("r", fencingToken: 0) {} }
        #expect(error?.description.hasSuffix("without a fencing token; acquire the lock exclusively, and with fencing") == true)
    }

    @Test func `a refusal states the two tokens, and guesses no cause`() {
        let error = StaleFencingToken(resource: "r", token: 33, largest: 34)
        #expect(error.description == #"the access to "r" with fencing token 33 is rejected: 34 has been seen"#)
    }

    @Test func `a write that fails still raises the fence`() throws {
        struct Trouble: Error {}
        let guardian = FencingGuard()
        #expect(throws: Trouble.self) { try guardian.write("r", fencingToken: 8) { throw Trouble() } }
        #expect(throws: StaleFencingToken.self) { try guardian.write("r", fencingToken: 7) {} }
    }
}
