/// Runs a pipeline on a server that lacks its scripts. A pure value.
///
/// A server forgets its scripts at `SCRIPT FLUSH`. And since Valkey 9.2, a server whose memory is full rejects `SCRIPT LOAD`,
/// but still runs `EVAL`. Requests for votes fall back in their coordinator instead, which knows whether their round is open.
package struct ScriptFallback {
    private static let scripts = LockScripts.all + [LockScripts.replace, LockScripts.replaceWithOptions]

    /// The replies to the commands before the first one whose script was missing.
    package let settled: [RESPValue]
    /// That command and all later ones, with each script's source in place of its digest. The later ones are repeated, because
    /// they may have to read or undo what the script writes.
    package let remaining: [[[UInt8]]]

    package init(_ commands: [[[UInt8]]], replies: [RESPValue]) {
        let count = zip(commands, replies).prefix { !Self.isMissingScript($0.1) || Self.withSource($0.0) == nil }.count
        settled = zip(commands, replies).prefix(count).map { command, reply in
            guard case .error(let text) = reply, NodeFault.indicatesFullMemory(text) else { return reply }
            // A script that is not loaded is sent in full, so this error fails nothing.
            return command.first?.elementsEqual("SCRIPT".utf8) == true ? .null : reply
        }
        remaining = commands.dropFirst(count).map { Self.withSource($0) ?? $0 }
    }

    private static func isMissingScript(_ reply: RESPValue) -> Bool {
        guard case .error(let text) = reply else { return false }
        return text.hasPrefix("NOSCRIPT")
    }

    /// The `EVAL` for an `EVALSHA` of one of our scripts; nil for any other command.
    private static func withSource(_ command: [[UInt8]]) -> [[UInt8]]? {
        guard command.count > 1, command[0].elementsEqual("EVALSHA".utf8) else { return nil }
        guard let script = scripts.first(where: { command[1].elementsEqual($0.digest.utf8) }) else { return nil }
        return [Array("EVAL".utf8), Array(script.source.utf8)] + command.dropFirst(2)
    }
}
