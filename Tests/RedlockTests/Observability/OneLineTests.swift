import Logging
import TestSupport
import Testing

@testable import Redlock

@Suite("A user's text stays on its line", .takesTurns, .timeLimit(.minutes(5))) struct OneLineTests {
    private static let forged = "a\r\nerror: b\u{1B}[2K\u{85}\u{2028}\u{202E}"
    private static let escaped = #"a\r\nerror: b\u{1B}[2K\u{85}\u{2028}\u{202E}"#
    /// Names that a search of the log must still find. Two of them contain invisible joiners.
    private static let ordinary = ["orders/42", #"C:\jobs "new""#, "锁 é", "می\u{200C}خواهم", "👩\u{200D}💻"]

    @Test(arguments: [(forged, escaped)] + ordinary.map { ($0, $0) })
    func `in the log`(text: String, shown: String) throws {
        let log = RecordedLog()
        LogQueue(log.logger).log(.error, "about \(text)", resource: text, reason: text)
        let event = try #require(log.takeEvents().first)
        #expect(event.message == "about \(shown)")
        #expect(event.metadata == ["redlock.resource": .string(shown), "redlock.reason": .string(shown)])
    }

    @Test func `in the descriptions of errors, whose properties keep the text`() {
        let stale = [0, 1].map { StaleFencingToken(resource: Self.forged, token: $0, largest: 2) }
        let report = Redlock.NodeReport(node: "redis://a", outcome: .failed, reason: Self.forged)
        let error = RedlockError(.lost, Self.forged, resource: Self.forged, nodes: [report])
        for text in stale.map(\.description) + [error.description, error.errorDescription ?? "", report.description] {
            #expect(text.contains(Self.escaped) && !text.contains(where: \.isNewline))
        }
        #expect(error.debugDescription == "lost: \(Self.escaped)\n  redis://a  failed: \(Self.escaped)")
        #expect([stale[0].resource, error.resource, error.message, report.reason].allSatisfy { $0 == Self.forged })
    }

    @Test func `in the description of a lease, and in the message about its lock`() async throws {
        try await withClient(nodes: 1) { _, redlock in
            let lease = try await redlock.acquire(Self.forged)
            #expect("\(lease)".hasPrefix("Lease(\(Self.escaped), "))
            #expect(ErrorWording("\(.lockName)").text(about: Self.forged) == "\"\(Self.escaped)\"")
            await lease.release()
        }
    }

    @Test func `in the message of a fencing guard`() async throws {
        let guardian = FencingGuard()
        func writeAtOnce() throws { try guardian.write(Self.forged, fencingToken: UInt64(1)) {} }
        try await guardian.write(Self.forged, fencingToken: UInt64(1)) {
            await Task.yield()
            let error = try #require(throws: RedlockError.self) { try writeAtOnce() }
            #expect(error.resource == Self.forged && !error.message.contains(where: \.isNewline))
        }
    }
}
