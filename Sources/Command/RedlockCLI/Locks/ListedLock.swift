import CommandOutput
import RedlockCore

/// A lock that an operator may mean by a name that was copied from our output with its quotes, escapes or ellipsis.
struct ListedLock {
    let key: [UInt8]
    /// The key without the prefix, in hexadecimal if it is not UTF-8.
    let name: String

    /// Whether an argument can hold the name. No argument has a NUL, and ours must be UTF-8.
    var fitsInArgument: Bool { !key.contains(0) && String(validating: key, as: UTF8.self) != nil }

    /// The locks that are shown as `text`, although that is not their name. An ordinary name causes no scan.
    static func all(shownAs text: String, on nodes: NodeConnections) async -> [ListedLock] {
        if text.unicodeScalars.first == "'" || text.unicodeScalars.first == "$" {
            // dash does not know `$'…'`, and removes only its quotes.
            let words = [text, "$'\(String(text.unicodeScalars.dropFirst()))'"]
            return await all(matching: "*", on: nodes).filter { words.contains(where: Escaping.argument($0.name).hasSameBytes) }
        }
        if let digits = text.wholeMatch(of: /0x((?:[0-9a-f]{2})+)/)?.1 {
            let anyBytes = String(repeating: "?", count: digits.count / 2)
            return await all(matching: anyBytes, on: nodes).filter { $0.name == text }
        }
        guard let pattern = ListedName.pattern(for: text) else { return [] }
        return await all(matching: pattern, on: nodes)
    }

    private static func all(matching pattern: String, on nodes: NodeConnections) async -> [ListedLock] {
        var scan = LockScan(nodes, pattern: pattern)
        await scan.findNames()
        let prefixLength = nodes.deployment.prefix.utf8.count
        return scan.names.map { ListedLock(key: $0, name: Escaping.text($0.dropFirst(prefixLength))) }
    }
}
