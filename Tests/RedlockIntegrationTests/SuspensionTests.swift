import Foundation
import RedisServers
import Redlock
import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// A whole process is frozen (SIGSTOP) for longer than its lease, or dies, or its machine was suspended.
@Suite(.takesTurns, .timeLimit(.minutes(2))) struct SuspensionTests {
    /// A running `Holder` process.
    private final class HolderProcess {
        private let process: ChildProcess
        private let file = FileManager.default.temporaryDirectory.appending(path: "holder-\(UUID().uuidString)")

        init(nodes: [String], shop: String, variables: [String: String] = [:]) throws {
            try Data().write(to: file)
            // Next to the test bundle, where SwiftPM puts executables.
            let holder = URL(filePath: CommandLine.arguments[0]).deletingLastPathComponent().appending(path: "Holder")
            process = try ChildProcess(
                holder.path, [nodes.joined(separator: ","), shop, file.path],
                environment: ProcessInfo.processInfo.environment.merging(variables) { $1 })
        }

        func signal(_ number: Int32) { process.signal(number) }

        func stop() {
            signal(SIGKILL)
            process.wait()
            try? FileManager.default.removeItem(at: file)
        }

        /// The complete lines that the process has written so far.
        func lines() throws -> [String] {
            let text = try String(contentsOf: file, encoding: .utf8)
            return text.split(separator: "\n", omittingEmptySubsequences: false).dropLast().map(String.init)
        }
    }

    private struct Check {
        let from: Int64
        let isValid: Bool
        let write: Substring

        init?(_ line: String) {
            let words = line.split(separator: " ")
            guard words.count == 4, let from = Int64(words[0]) else { return nil }
            self.from = from
            isValid = words[2] == "true"
            write = words[3]
        }
    }

    @Test func `wherever a holder is paused, its first check after resuming reports the loss and its writes are refused`() async throws {
        try await withRedisFleet(4) { fleet in
            let nodes = Array(fleet.urls[..<3])
            let resource = fleet.urls[3]
            let shop = try await RedisFencingGuard(resource)
            let holder = try HolderProcess(nodes: nodes, shop: resource)
            defer { holder.stop() }
            try await withRedlock(nodes) { redlock in
                var noticed = 0
                for _ in 0..<5 {
                    let begun = try holder.lines().count
                    try await eventually("it holds the lock") {
                        try holder.lines().dropFirst(begun).contains { Check($0)?.isValid == true }
                    }
                    // Anywhere in its work: a check, a write, an extension, a pause.
                    try await Task.sleep(for: .microseconds(.random(in: 0..<400_000)))
                    holder.signal(SIGSTOP)
                    let lease = try await redlock.acquire("r", ttl: .seconds(20), waiting: .seconds(60), options: .extending)
                    let mine = BootClock.now()
                    try await shop.set("stock", to: "theirs", fencingToken: lease.fencingToken)
                    holder.signal(SIGCONT)
                    try await eventually("it has noticed, and waits for the lock again") { try holder.lines().last == "waiting" }
                    let checks = try holder.lines().dropFirst(begun).compactMap(Check.init)
                    let late = checks.filter { $0.from >= mine.nanoseconds }
                    #expect(late.allSatisfy { !$0.isValid && $0.write == "stale" }, "\(late)")
                    if let last = checks.last, !last.isValid, last.write == "stale" { noticed += 1 }
                    #expect(lease.isValid)
                    #expect(try await shop.get("stock", fencingToken: lease.fencingToken) == "theirs")
                    await lease.release()
                }
                #expect(noticed > 0, "it was never stopped while it held the lock")
            }
        }
    }

    @Test(.enabled(if: NodeClocks.missing == nil, "needs Linux and a C compiler"))
    func `the clock of leases counts a suspension, and loses no time while chrony slows the others down`() async throws {
        let library = FileManager.default.temporaryDirectory.appending(path: "clock-\(UUID().uuidString).so").path
        let source = Repository.root.appending(path: "Fixtures/clock/corrected-clock.c").path
        try await CCompiler.buildLibrary(library, from: source)
        defer { try? FileManager.default.removeItem(atPath: library) }
        try await withRedisFleet(2) { fleet in
            let before = BootClock.now()
            let holder = try HolderProcess(nodes: [fleet.urls[0]], shop: fleet.urls[1], variables: ["LD_PRELOAD": library])
            defer { holder.stop() }
            try await eventually("it has read its clock") { try holder.lines().contains { Check($0) != nil } }
            let theirs = Instant(nanoseconds: try holder.lines().compactMap(Check.init)[0].from) - .seconds(3_600)
            #expect((before - .milliseconds(1)...BootClock.now() + .milliseconds(1)).contains(theirs))
        }
    }

    @Test func `another process leads after the leader has died`() async throws {
        try await withRedisFleet(4) { fleet in
            let nodes = Array(fleet.urls[..<3])
            let leader = try HolderProcess(nodes: nodes, shop: fleet.urls[3])
            defer { leader.stop() }
            try await eventually("it leads") { try leader.lines().contains { Check($0)?.isValid == true } }
            try await withRedlock(nodes) { redlock in
                let (terms, term) = AsyncStream.makeStream(of: UInt64.self)
                let next = Task {
                    try await redlock.lead("r", ttl: .seconds(20)) {
                        term.yield($0.fencingToken); term.finish()
                    }
                }
                var seen = redlock.leader(of: "r", every: .milliseconds(10)).makeAsyncIterator()
                let before = try #require(try await seen.next() ?? nil)
                leader.signal(SIGKILL)
                for await number in terms { #expect(number > before.fencingToken) }
                next.cancel()
                try await next.value
            }
        }
    }
}
