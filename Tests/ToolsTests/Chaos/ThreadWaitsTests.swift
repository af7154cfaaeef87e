import Foundation
import RedlockCore
import RedlockHistory
import Synchronization
import TestSupport
import Testing

@testable import RedlockChaos

@Suite(.takesTurns) struct ThreadWaitsTests {
    private final class Flag: Sendable { let isSet = Atomic(false) }

    @Test(
        "Threads that have work and get no CPU are noticed, also if the thread that looks gets one",
        .enabled(if: FileManager.default.fileExists(atPath: "/proc/self/schedstat"), "needs a kernel that counts their waits"))
    func starved() {
        var waits = ThreadWaits()
        _ = waits.longestSinceLastLook()
        let end = Date(timeIntervalSinceNow: 10)
        let mayEnd = Flag()
        defer { mayEnd.isSet.store(true, ordering: .relaxed) }
        // More of them than cores, so some must wait.
        for _ in 0..<4 * ProcessInfo.processInfo.activeProcessorCount {
            Thread.detachNewThread { while !mayEnd.isSet.load(ordering: .relaxed) {} }
        }
        var longest = Nanoseconds.zero
        while longest <= .milliseconds(1), Date() < end {
            usleep(5_000)
            longest = max(longest, waits.longestSinceLastLook())
        }
        #expect(longest > .milliseconds(1))
    }
}

@Suite(.takesTurns) struct PulseLooksTests {
    @Test("Holders have their whole margin from the end of the last of many pauses that overlap")
    func overlapping() {
        let margin = Nanoseconds.milliseconds(30)
        func instant(_ milliseconds: Int) -> Instant { Instant(nanoseconds: Int64(milliseconds) * 1_000_000) }
        var pulse = PulseLooks(margin: margin, from: instant(0))
        var history: [RedlockHistory.Operation] = []
        // No CPU between 100 and 150 ms. The looks of the next 30 ms still count that wait.
        for time in Array(1...100) + Array(150...300) {
            guard let pause = pulse.stall(at: instant(time), longestWait: .milliseconds(time == 150 ? 40 : 0)) else { continue }
            history.append(Operation(at: pause.lowerBound, process: 1, .paused))
            history.append(Operation(at: pause.upperBound, process: 1, .resumed))
        }
        let inOrder = history.enumerated().sorted { ($0.element.at, $0.offset) < ($1.element.at, $1.offset) }.map(\.element)
        let pauses = Pauses(History(inOrder), grace: margin)
        func excuses(_ time: Int) -> Bool { pauses.overlap(from: instant(time), until: instant(time), of: 1) }
        #expect([50, 90, 120, 160, 209, 211].map(excuses) == [false, true, true, true, true, false])
    }
}
