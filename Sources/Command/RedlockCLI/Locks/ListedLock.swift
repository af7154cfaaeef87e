import CommandOutput
import RedlockCore

/// A lock that an operator may mean by a name that was copied from our output with its quotes, escapes or ellipsis.
struct ListedLock {
    let key: [UInt8]
    /// The key without the prefix, in hexadecimal if it is not UTF-8.
    let name: String

    /// Whether an argument can hold the name. No argument has a NUL, and ours must be UTF-8.
    var fitsInArgument: Bool { !key.contains(0) && String(validating: key, as: UTF8.self) != nil }

    /// The locks that are shown as `text`, although that is not their name. Only a shortened name causes a scan.
    static func all(shownAs text: String, on nodes: NodeConnections) async -> [ListedLock] {
        let prefix = Array(nodes.deployment.prefix.utf8)
        var keys: [[UInt8]] = []
        switch ListedName(text) {
        case .oneOf(let names):
            for key in names.map({ prefix + $0 }) where !KeyScan.isSkipped(key) {
                if await nodes.locks(at: [key], .clients).locks.contains(where: \.hasValue) { keys.append(key) }
            }
        case .matching(let pattern):
            var scan = LockScan(nodes, pattern: pattern)
            await scan.findNames()
            keys = Array(scan.names)
        }
        return keys.map { ListedLock(key: $0, name: Escaping.text($0.dropFirst(prefix.count))) }
    }
}
