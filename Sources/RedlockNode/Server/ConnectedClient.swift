/// A client of this library that is connected to a node.
package struct ConnectedClient: Hashable, Sendable {
    /// The client's configured name, without the settings that are appended to it.
    package let name: String
    /// The address from which the client connects, as the node sees it, without the port.
    package let host: String
    /// The settings that the client announces in its connection's name.
    package let settings: SharedSettings

    /// The distinct clients of this library in a reply to `CLIENT LIST`. Other programs, such as redis-cli, are left
    /// out.
    ///
    /// A busy node lists thousands of connections, and this runs on the event loop. So the reply is searched as bytes,
    /// and connections that differ only in their port are parsed once.
    package static func all(in list: String) -> Set<ConnectedClient> {
        var databases: [[ArraySlice<UInt8>]: Int] = [:]
        for line in Array(list.utf8).split(whereSeparator: { $0 == UInt8(ascii: "\n") }) {
            guard let name = field("name=", in: line), let address = field("addr=", in: line) else { continue }
            let hostEnd = address.lastIndex(of: UInt8(ascii: ":")) ?? address.endIndex
            let client = [name, address[..<hostEnd]]
            let database = field("db=", in: line).flatMap { Int(String(decoding: $0, as: UTF8.self)) } ?? 0
            // A client's connections that use no keys may stay in database 0.
            databases[client] = max(databases[client] ?? 0, database)
        }
        return Set(databases.compactMap { ConnectedClient(name: $0.key[0], host: $0.key[1], database: $0.value) })
    }

    /// The value of the first field in a line of `CLIENT LIST` that begins with `prefix`.
    private static func field(_ prefix: StaticString, in line: ArraySlice<UInt8>) -> ArraySlice<UInt8>? {
        var rest = line
        while !rest.isEmpty {
            let field = rest.prefix { $0 != UInt8(ascii: " ") }
            if prefix.withUTF8Buffer({ field.starts(with: $0) }) { return field.dropFirst(prefix.utf8CodeUnitCount) }
            rest = rest.dropFirst(field.count + 1)
        }
        return nil
    }

    private init?(name: ArraySlice<UInt8>, host: ArraySlice<UInt8>, database: Int) {
        guard let parsed = SharedSettings.parse(Substring(decoding: name, as: UTF8.self), database: database) else { return nil }
        self.name = NodeFault.safe(parsed.own)
        self.host = NodeFault.safe(String(decoding: host, as: UTF8.self))
        settings = parsed.settings
    }
}

extension ConnectedClient: CustomStringConvertible {
    /// The client's name and host, as in `billing@10.0.0.7`.
    package var description: String { "\(name)@\(host)" }
}
