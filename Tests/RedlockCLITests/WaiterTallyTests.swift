import TestSupport
import Testing

@testable import RedlockCLI

@Suite("The clients that wait for a lock", .takesTurns)
struct WaiterTallyTests {
    private static func waiter(_ number: Int, _ name: String) -> [UInt8] {
        let digits = String(number)
        return Array("\(String(repeating: "0", count: 32 - digits.count))\(digits) \(name)".utf8)
    }

    @Test("are counted once, on however many nodes they are queued")
    func union() {
        let a = Self.waiter(1, "x")
        let b = Self.waiter(2, "x")
        let c = Self.waiter(3, "a b")
        let tally = WaiterTally([[a, b], [], [b, c]])
        #expect(tally.count == 3 && tally.names == ["x", "x", "a b"])
        #expect(tally.sentence("waiting") == "waiting: 3 (x ×2, \"a b\")")
    }

    @Test("are not mentioned if the queues are empty")
    func none() {
        #expect(WaiterTally([]).sentence("waiting") == nil)
        #expect(WaiterTally([[], []]).sentence("waiting") == nil)
    }

    @Test("are counted even without a name")
    func unnamed() {
        #expect(WaiterTally([[Self.waiter(1, "x"), Array("no name".utf8)]]).sentence("waiting") == "waiting: 2 (x, …)")
        #expect(WaiterTally([[[0xFF]]]).sentence("waiting") == "waiting: 1 (…)")
    }

    @Test("are listed with at most eight names")
    func many() {
        let members = (1...12).map { Self.waiter($0, "w\($0 < 10 ? "0" : "")\($0)") }
        #expect(WaiterTally([members]).sentence("waiting") == "waiting: 12 (w01, w02, w03, w04, w05, w06, w07, w08, …)")
    }
}
