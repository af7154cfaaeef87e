import Foundation
import NIOCore
import TestSupport
import Testing

@testable import RedlockNode

@Suite("NodeFault", .takesTurns)
struct NodeFaultTests {
    @Test(
        "a server's error is shown without the arguments that it echoes",
        arguments: [
            ("ERR unknown command 'FOO', with args beginning with: 'secret' 'x' ", "ERR unknown command 'FOO'"),
            ("ERR unknown command `AUTH`, with args beginning with: `secret`, ", "ERR unknown command `AUTH`"),
            ("with args beginning with: 'secret'", ""),
            ("ERR with args beginning with", "ERR"),
            ("ERR with args beginning wit", "ERR with args beginning wit"),
            ("ERR twice, with args beginning with: 'a' with args beginning with: 'b'", "ERR twice"),
        ])
    func arguments(text: String, shown: String) {
        #expect(NodeFault.safe(text) == shown)
    }

    @Test("arguments do not slip through where the text is cut, wherever they begin")
    func cutAtTheLimit() {
        for length in 0...260 {
            let text = String(repeating: "x", count: length) + " with args beginning with: 'secret'"
            #expect(!NodeFault.safe(text).contains("secret"), "after \(length)")
            #expect(!NodeFault.safe(text).contains(":"), "after \(length)")
        }
    }

    @Test("control characters of all kinds become spaces, and it stays one line")
    func controlCharacters() {
        // Among them the 8-bit form of ESC [, the line separator, and what reverses the direction of text.
        let text = "a\u{0}b\r\nc\td\u{1B}[2Je\u{7F}f\u{9B}2Jg\u{85}h\u{2028}i\u{202E}j\u{200B}k"
        let shown = NodeFault.safe(text)
        #expect(shown == "a b  c d [2Je f 2Jg h i j k")
    }

    @Test("text of other scripts stays")
    func unicode() {
        #expect(NodeFault.safe("ERR größe e\u{301} 漢字 🔒") == "ERR größe e\u{301} 漢字 🔒")
    }

    @Test("text is truncated to 200 characters, and trailing spaces and commas are removed")
    func length() {
        #expect(NodeFault.safe(String(repeating: "x", count: 1_000)) == String(repeating: "x", count: 200))
        #expect(NodeFault.safe(String(repeating: "x", count: 199) + "   y").count == 199)
        #expect(NodeFault.safe("ERR , , ") == "ERR")
        #expect(NodeFault.safe(" , ") == "")
        // One character of Swift may be any number of code points; it is those that count.
        #expect(NodeFault.safe("e" + String(repeating: "\u{301}", count: 10_000)).unicodeScalars.count == 200)
    }

    @Test("megabytes of text take no longer than a line")
    func hugeText() {
        let huge = String(repeating: "with args beginning wit ", count: 1 << 20)
        // If the whole text were searched, this would take minutes. The time limit of the suite is the assertion.
        for _ in 0..<1_000 { #expect(NodeFault.safe(huge).utf8.count <= 200) }
    }

    @Test(
        "every error a lock node can answer has its kind",
        arguments: [
            ("LOADING x", NodeFault.Kind.notServing), ("READONLY x", .notServing), ("MASTERDOWN x", .notServing), ("OOM x", .notServing),
            ("MISCONF x", .notServing), ("BUSY x", .notServing), ("NOAUTH x", .denied), ("WRONGPASS x", .denied), ("NOPERM x", .denied),
            ("DENIED x", .denied), ("MOVED 1 h:1", .notServing), ("ASK 1 h:1", .notServing), ("CLUSTERDOWN x", .notServing),
            ("CROSSSLOT x", .notServing), ("ERR max number of clients reached", .notServing), ("ERR x", .notServing), ("", .notServing),
            ("ERR ACL failure in script: x", .denied), ("ERR The user executing the script can't run this command", .denied),
            ("-@user_script: 1: The user executing the script can't run this command", .denied),
            // The code is a whole word.
            ("NOAUTHX x", .notServing), ("xNOAUTH", .notServing), ("NOAUTH", .denied),
        ])
    func kinds(text: String, kind: NodeFault.Kind) {
        let fault = NodeFault(errorReply: text, of: .plain)
        #expect(fault.kind == kind)
        #expect(fault.detail.contains("(\(text))"))
        #expect("\(fault)" == fault.detail)
    }

    @Test(
        "Redis 6.2 hides the kind of an error inside the text if a script met it",
        arguments: [
            ("OOM command not allowed when used memory > 'maxmemory'.", "is out of memory ("),
            ("READONLY You can't write against a read only replica.", "is a read-only replica ("),
            ("MISCONF Errors writing to the AOF file: no space", "rejects writes because it cannot save ("),
            ("NOREPLICAS Not enough good replicas to write.", "rejects writes because too few replicas follow it ("),
        ])
    func insideScript(error: String, words: String) {
        let text =
            "ERR Error running script (call to f_bda16d9ec2409d04fb4a7716757f370d73bc28b0): @user_script:4: @user_script: 4: -\(error) "
        #expect(NodeFault(errorReply: text, of: .plain).detail.hasPrefix(words))
        #expect(NodeFault.indicatesDemotion(text) == error.hasPrefix("READONLY"))
    }

    @Test("a fault's causes follow from the reply's code, and outlast a quotation")
    func causes() {
        let replies: [String: Set<NodeFault.Cause>] = [
            "NOAUTH x": [.login], "WRONGPASS x": [.login], "DENIED x": [.protectedMode], "NOREPLICAS x": [.tooFewReplicas],
            "ERR max number of clients reached": [.clientLimit], "ERR no password, protected mode, NOREPLICAS": [],
        ]
        for (reply, causes) in replies { #expect(NodeFault(errorReply: reply, of: .plain).reworded("other").causes == causes, "\(reply)") }
        #expect(NodeFault(.timedOut, "").causes == [.silence] && NodeFault(.stalled, "").causes == [.silence])
    }

    @Test("an error reply in a fault is made safe too")
    func safeInside() {
        for code in ["LOADING", "READONLY", "OOM", "MISCONF", "BUSY", "NOAUTH", "WRONGPASS", "NOPERM", "DENIED", "MOVED", "ERR", ""] {
            let detail = NodeFault(errorReply: "\(code) a\u{1B}b, with args beginning with: 'secret'", of: .plain).detail
            #expect(!detail.contains("secret") && !detail.contains("\u{1B}"))
        }
    }

    @Test(
        "an error of the operating system is explained in plain words",
        arguments: [
            (ECONNREFUSED, "connection refused"), (ETIMEDOUT, "timed out"), (EHOSTUNREACH, "no route"),
            (ENETUNREACH, "network is unreachable"),
            (ENOENT, "no such socket file"), (ECONNRESET, "was reset"), (EPIPE, "was reset"), (EACCES, "permission"),
        ])
    func systemErrors(code: Int32, words: String) {
        let fault = NodeFault(connecting: IOError(errnoCode: code, reason: "connect"))
        #expect(fault.kind == .notConnected)
        #expect(fault.detail.contains(words))
    }

    @Test("a fault that is thrown through the channel stays what it is")
    func passesThrough() {
        let fault = NodeFault(.protocolViolation, "sent a reply to nothing")
        #expect(NodeFault(connecting: fault) == fault)
        #expect(NodeFault(connecting: ChannelError.connectTimeout(.seconds(1))).detail == "did not accept a connection in time")
    }
}
