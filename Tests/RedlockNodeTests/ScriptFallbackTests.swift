import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

/// A server that rejects `SCRIPT LOAD` while its memory is full, as Valkey 9.2 does.
@Suite(.takesTurns) struct ScriptFallbackTests {
    private static let full = RESPValue.error("OOM command not allowed when used memory > 'maxmemory'.")

    @Test func `the handshake goes on`() throws {
        var handshake = Handshake(credentials: nil, database: 0, clientName: "test")
        var server: ServerIdentity?
        for command in handshake.commands {
            let reply =
                command == ["INFO"] ? .bulk("run_id:a\r\nuptime_in_seconds:1\r\nrole:master") : command[0] == "SCRIPT" ? Self.full : .null
            server = try handshake.receive(reply, at: Instant(nanoseconds: 0))
        }
        #expect(server?.runID == "a")
    }

    @Test func `a missing script is sent in full, with the commands behind it`() {
        let read = [Array("GET".utf8), [1]]
        let commands = LockScripts.commands(replacing: nil, with: [2], in: [1], usesScripts: true) + [read]
        let fallback = ScriptFallback(commands, replies: [Self.full, .error("NOSCRIPT No matching script."), .null])
        #expect(fallback.settled == [.null])
        #expect(fallback.remaining == [["EVAL", LockScripts.replace.source, "1"].map { Array($0.utf8) } + [[1], [], [2]], read])

        let rejected = ScriptFallback(commands, replies: [Self.full, Self.full, .null])
        #expect(rejected.settled == [.null, Self.full, .null] && rejected.remaining.isEmpty)
    }
}
