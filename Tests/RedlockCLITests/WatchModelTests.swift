import Foundation
import RedlockCore
import RedlockNode
import TestSupport
import Testing

@testable import RedlockCLI

@Suite("The model and the screen of redlock watch", .takesTurns)
struct WatchModelTests {
    private static let names = (1...5).map { "redis://127.0.0.1:710\($0)" }
    private static let tokens = [
        "a": "3fa94c01d2e84b7c9a5501f2e3d4c5b6", "b": "07d2c6aa10934f5b8e22b1a09f8e7d6c",
        "n": "5ac01d2e84b7c9a5501f2e3d4c5b63fa nightly@web-3:4711",
    ]

    /// Builds a sample from one letter for each of five nodes.
    ///
    /// For a lock: `a`, `b` and `n` are holders, `-` is free, `?` is no answer. For `nodes`: `+` votes, `q` is
    /// quarantined, `r` is a replica, `?` is no answer.
    private static func sample(
        _ second: Int, nodes: String = "+++++", ttl: Int64 = 8000, fencing: UInt64? = nil, _ locks: [String: String]
    ) -> WatchSample {
        var snapshots: [[UInt8]: [LockSnapshot]] = [:]
        for (name, letters) in locks {
            snapshots[Array(name.utf8)] = letters.map { letter in
                if let token = tokens["\(letter)"] {
                    return LockSnapshot(state: .held(token: Array(token.utf8), ttl: .milliseconds(ttl)), fencing: fencing)
                }
                if letter == "?" { return LockSnapshot(state: .unavailable(NodeFault(.notConnected, "is down"))) }
                return LockSnapshot(state: .free, fencing: fencing)
            }
        }
        var batch = ReadingBatch(at: .seconds(second), snapshots.map { LockReading(key: $0, prefix: "", $1) })
        batch.date = Date(timeIntervalSince1970: 1_763_711_111 + Double(second))
        return WatchSample(
            batch: batch,
            nodes: nodes.enumerated().map { index, letter in
                var row = NodeRow(names[index])
                switch letter {
                case "?":
                    row.state = .unreachable
                    row.reason = "refused the connection"
                case "q":
                    row.state = .quarantined
                    row.quarantineMs = 42_000
                    row.roundTripUs = 300
                case "r":
                    row.state = .unfit
                    row.reason = "is a replica: it would lose or repeat its master's votes"
                default:
                    row.state = .votes
                    row.roundTripUs = [90, 250, 900, 12_000, 340_000][(index + second) % 5]
                }
                return row
            }, coverage: .all)
    }

    private func kinds(_ samples: WatchSample...) -> [String] {
        var model = WatchModel(nodes: Self.names)
        return samples.flatMap { model.take($0) }.map { "\($0.resource ?? $0.node ?? "") \($0.event.name)" }
    }

    @Test("a lock in the first sample is no grant, a new holder is a grant, and an end before expiry is a release")
    func grants() {
        #expect(kinds(Self.sample(0, ["x": "aaaaa"]), Self.sample(1, ["x": "aaaaa"])) == ["x held"])
        #expect(
            kinds(Self.sample(0, [:]), Self.sample(1, ["x": "aaa--"]), Self.sample(2, ["x": "bbbbb"]), Self.sample(3, ["x": "-----"]))
                == ["x granted", "x released", "x granted", "x released"])
        #expect(
            kinds(Self.sample(0, ["x": "aaaaa"]), Self.sample(1, nodes: "???++", ["x": "???aa"]), Self.sample(2, ["x": "aaaaa"])).count {
                $0.hasPrefix("x")
            } == 1)
    }

    @Test("a newly discovered lock may have been held for long, so it is no grant")
    func unread() {
        func sample(_ second: Int, _ locks: [String: String]) -> WatchSample {
            var sample = Self.sample(second, locks)
            sample.knewAllLocks = false
            sample.isTruncated = true
            return sample
        }
        #expect(
            kinds(sample(0, ["x": "-----"]), sample(1, ["x": "aaaaa", "y": "aaaaa"]), sample(2, ["x": "aaaaa", "y": "bbbbb"]))
                == ["x granted", "y held", "y released", "y granted"])
        var model = WatchModel(nodes: Self.names)
        var view = WatchViewState()
        model.take(sample(0, ["x": "aaaaa"]))
        for key in "/01".map(TerminalKey.character) { _ = view.press(key) }
        let screen = WatchScreen(model: model, view: view, pattern: "*", width: 120, height: 24).lines.map(\.text)
        #expect(screen.contains("unknown: there may be locks with 01 in their names, but not among the 1 that are read"), "\(screen)")
        #expect(!model.summary.complete)
    }

    @Test("a lock that was acquired and released between two samples is detected by its fencing counter")
    func shortGrants() {
        #expect(
            kinds(
                Self.sample(0, fencing: 7, ["x": "-----"]), Self.sample(1, fencing: 9, ["x": "-----"]),
                Self.sample(2, fencing: 9, ["x": "-----"]))
                == ["x granted"])
    }

    @Test("expiry and a lost quorum are losses, but a handover in progress is not")
    func losses() {
        func model(_ samples: WatchSample...) -> WatchModel {
            var model = WatchModel(nodes: Self.names)
            for sample in samples { model.take(sample) }
            return model
        }
        let expired = model(
            Self.sample(0, ttl: 1100, ["x": "aaaaa"]), Self.sample(1, ttl: 80, ["x": "aaaaa"]), Self.sample(2, ["x": "-----"]))
        #expect(expired.events.map(\.event.name) == ["held", "expired"] && expired.summary.lossesPerS == 0.5)
        // The lock was extended between the first two samples, so it may have been extended again and then released.
        let extended = model(Self.sample(0, ["x": "aaaaa"]), Self.sample(60, ["x": "aaaaa"]), Self.sample(120, ["x": "-----"]))
        #expect(extended.events.map(\.event.name) == ["held", "ended"] && extended.summary.lossesPerS == 0)
        // The ttl of these keys never falls, so their holder extends them.
        let lost = model(
            Self.sample(0, ["x": "aaaaa"]), Self.sample(1, ["x": "aa---"]), Self.sample(2, ["x": "aa---"]), Self.sample(3, ["x": "aa---"]))
        #expect(lost.events.map(\.event.name) == ["held", "lost", "contended"] && lost.summary.lossesPerS > 0)
        let handedOver = model(Self.sample(0, ["x": "aaaaa"]), Self.sample(1, ["x": "aabb-"]), Self.sample(2, ["x": "bbbbb"]))
        #expect(handedOver.events.map(\.event.name) == ["held", "released", "granted"] && handedOver.summary.lossesPerS == 0)
        let stuck = model(
            Self.sample(0, [:]), Self.sample(1, ["x": "aabb-"]), Self.sample(2, ["x": "aabb-"]), Self.sample(3, ["x": "aabb-"]))
        #expect(stuck.events.map(\.event.name) == ["contended"])
    }

    @Test("a node's change of state is reported once")
    func nodes() {
        let found = kinds(
            Self.sample(0, [:]), Self.sample(1, nodes: "?+++q", [:]), Self.sample(2, nodes: "?++rq", [:]), Self.sample(3, [:]))
        let changes = [(0, "unreachable"), (4, "quarantined"), (3, "unfit"), (0, "votes"), (3, "votes"), (4, "votes")] as [(Int, String)]
        #expect(found == changes.map { index, event in "\(Self.names[index]) \(event)" })
    }

    private static var story: WatchModel {
        var model = WatchModel(nodes: names)
        let names = (1...30).map { "stock/\($0)" }
        let stock = Dictionary(uniqueKeysWithValues: names.map { ($0, "aaaaa") })
        func take(_ second: Int, nodes: String, _ locks: [String: String]) {
            model.take(sample(second, nodes: nodes, fencing: 1_763_711_111_000_000 + UInt64(second), stock.merging(locks) { $1 }))
        }
        take(0, nodes: "+++++", ["orders/42": "aaaaa"])
        take(1, nodes: "++++?", ["orders/42": "aaaa?", "report \u{1B}[31m": "aabb?"])
        take(2, nodes: "++q+?", ["orders/42": "nnnn?", "report \u{1B}[31m": "aabb?"])
        take(4, nodes: "++qr?", ["orders/42": "nn-??", "report \u{1B}[31m": "aabb?"])
        return model
    }

    @Test("the screens match the golden files", arguments: [(80, 24), (200, 50), (40, 12), (20, 6)])
    func screens(width: Int, height: Int) throws {
        var view = WatchViewState()
        let zone = try #require(TimeZone(secondsFromGMT: 0))
        func lines() -> [WatchScreen.Line] {
            WatchScreen(model: Self.story, view: view, pattern: "*", width: width, height: height, zone: zone).lines
        }
        #expect(lines().count == height && lines().allSatisfy { $0.text.count <= width })
        #expect(try Golden.text("watch-\(width)x\(height).txt", is: lines().map(\.text)) == nil)
        guard width == 80 else { return }
        for key in [TerminalKey.character("s"), .character("r"), .character("/"), .character("4"), .enter, .down] { _ = view.press(key) }
        #expect(try Golden.text("watch-filter.txt", is: lines().map(\.text)) == nil)
        let empty = WatchScreen(
            model: WatchModel(nodes: Self.names), view: WatchViewState(), pattern: "a*", width: 80, height: 24, zone: zone)
        #expect(try Golden.text("watch-empty.txt", is: empty.lines.map(\.text)) == nil)
    }

    @Test("the screen has exactly as many lines as the terminal, at any size", arguments: [0, 1, 2, 5, 9, 13, 40, 300])
    func sizes(height: Int) {
        for width in [0, 1, 10, 39, 69, 70, 300] {
            let screen = WatchScreen(model: Self.story, view: WatchViewState(), pattern: "*", width: width, height: height)
            #expect(screen.lines.count == height)
        }
    }

    @Test(arguments: [40, 80, 90, 200])
    func `the row of a shared lock has the number of its readers, also while the nodes are down`(width: Int) {
        var model = WatchModel(nodes: ["a"])
        for (second, node) in [LockSnapshot.sharing(["shop@web-1:4711", "shop@web-2:4712"]), .down].enumerated() {
            model.take(WatchSample(at: .seconds(second), [LockReading("catalogue", [node])]))
            let screen = WatchScreen(model: model, view: WatchViewState(), pattern: "*", width: width, height: 24).lines.map(\.text)
            #expect(screen.contains { $0.hasPrefix("catalogue") && $0.contains("shared by 2") }, "\(screen)")
        }
    }

    @Test func `a fencing token that does not fit leaves its columns to the holder`() {
        let node = LockSnapshot.holding(lockValue("nightly@web-3:4711"), left: .seconds(90), counter: 1_763_711_111_000_004)
        var model = WatchModel(nodes: ["a"])
        for second in [0, 90] { model.take(WatchSample(at: .seconds(second), [LockReading("invoices/2027/1", [node])])) }
        let screen = WatchScreen(model: model, view: WatchViewState(), pattern: "*", width: 80, height: 24).lines.map(\.text)
        #expect(screen.contains { $0.hasPrefix("invoices") && $0.contains("nightly@web-3:4711") && !$0.contains("…") }, "\(screen)")
    }

    @Test("keys change the view, and only q quits")
    func keys() {
        var view = WatchViewState()
        func press(_ keys: TerminalKey...) -> [Bool] { keys.map { view.press($0) } }
        #expect(press(.character("q")) == [false])
        #expect(press(.character("/"), .character("q")) == [true, true] && view.filter == "q", "while the filter is edited q is a letter")
        #expect(press(.backspace, .backspace) == [true, true] && view.filter.isEmpty)
        #expect(press(.enter, .character("s")) == [true, true] && view.sort == .name)
        #expect(press(.up) == [true] && view.scroll == 0)
        #expect(press(.down, .down) == [true, true] && view.scroll == 2)
        view.limitScroll(to: -1)
        #expect(view.scroll == 0)
        #expect(
            TerminalKey.keys(in: Array("a\u{1B}[A\u{1B}OB\u{1B}[3~ü\u{7F}\r".utf8) + [0xFF, 0x1B])
                == [.character("a"), .up, .down, .character("ü"), .backspace, .enter, .escape])
    }

    @Test("round trips are bars on a fixed scale, with × for a missing answer")
    func sparkline() {
        let times = [0, 99, 101, 1_001, 10_001, 100_001, 400_000, 10_000_000].map { Duration.microseconds($0) }
        #expect(Sparkline.text(times + [nil]) == "▁▁▂▄▆███×")
    }
}
