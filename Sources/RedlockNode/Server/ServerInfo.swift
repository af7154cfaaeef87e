/// A reply to `INFO`, parsed into its `name:value` fields.
package struct ServerInfo: Sendable {
    private var fields: [Substring: Substring] = [:]

    package init(_ text: String) {
        let lines = text.utf8.split { $0 == UInt8(ascii: "\n") || $0 == UInt8(ascii: "\r") }
        for line in lines where line.first != UInt8(ascii: "#") {
            guard let colon = line.firstIndex(of: UInt8(ascii: ":")) else { continue }
            fields[Substring(line[..<colon])] = Substring(line[line.index(after: colon)...])
        }
    }

    package subscript(field: String) -> String? { fields[field[...]].map { String($0) } }

    /// Whether the server's data continue an earlier replication history, as after a promotion or after loading an RDB
    /// file.
    var hasSecondReplicationOffset: Bool { (self["second_repl_offset"] ?? "-1") != "-1" }
}
