import RedlockCore
import RedlockNode
import Synchronization
import TestSupport
import Testing

@testable import Redlock

@Suite(.takesTurns) struct TokenSourceTests {
    @Test func `tokens do not repeat and use all their bits`() {
        var source = TokenSource(ClientEnvironment.real.entropy)
        var seen: Set<LockToken> = []
        var ones: (high: UInt64, low: UInt64) = (0, 0)
        for _ in 0..<10_000 {
            let token = source.next()
            seen.insert(token)
            ones.high |= token.high
            ones.low |= token.low
        }
        #expect(seen.count == 10_000)
        #expect(ones == (.max, .max))
    }

    @Test func `what a tick has not used is forgotten, so that a copy of this machine does not use it too`() {
        let drawn = Mutex(0)
        var source = TokenSource { memory in
            drawn.withLock { $0 += memory.count / 16 }
            ClientEnvironment.real.entropy(memory)
        }
        for used in [1, 1, 5, 5, 100, 1, 1] {
            var seen: Set<LockToken> = []
            for _ in 0..<used { seen.insert(source.next()) }
            source.endTick()
            var copy = source
            #expect(seen.count == used && seen.isDisjoint(with: (0..<20).map { _ in copy.next() }))
        }
        // One at a time costs no more than that.
        drawn.withLock { $0 = 0 }
        for _ in 0..<10 {
            _ = source.next()
            source.endTick()
        }
        #expect(drawn.withLock { $0 } == 10)
    }
}
