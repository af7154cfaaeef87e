import TestSupport
import Testing

@testable import Redlock

@Suite(.takesTurns) struct ErrorWordingTests {
    @Test func `another name changes only the places of the lock's name`() {
        let error = RedlockError(.contended, about: "a#0", .held(by: "\"a#0\"")).adding("\"a#0\" is a quotation").naming("a")
        #expect(error.resource == "a")
        #expect(error.message == "\"a\" is held by \"a#0\"; try again later: \"a#0\" is a quotation")
    }

    @Test func `a wording fits any lock, and all locks`() {
        let start: ErrorWording = "\(.lockName) waits for \(2) nodes"
        let wording = start + "; \(.lockName) is free"
        #expect(wording.text(about: "a\n1") == #""a\n1" waits for 2 nodes; "a\n1" is free"#)
        #expect(wording.text(about: nil) == "anything waits for 2 nodes; anything is free")
    }

    @Test func `the cause outlasts changes to the message, and is never read from it`() {
        let error = RedlockError(.contended, about: "a#0", .foreignKey)
        #expect(error.adding("more").naming("a").withUnderlyingError(CancellationError()).cause == .foreignKey)
        let imitation = RedlockError(.contended, error.message, resource: "a#0")
        #expect(imitation.cause == nil)
        #expect(imitation == error, "users compare errors with ones that they have made")
    }
}
