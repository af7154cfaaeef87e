/// A client of this library that is connected to a node.
package struct ConnectedClient: Hashable, Sendable {
    /// The client's configured name, without the settings that are appended to it.
    package let name: String
    /// The address from which the client connects, as the node sees it, without the port.
    package let host: String
    /// The settings that the client announces in its connection's name.
    package let terms: SharedSettings

    /// The distinct clients of this library in a reply to `CLIENT LIST`. Other programs, such as redis-cli, are left
    /// out.
    package static func all(in list: String) -> Set<ConnectedClient> {
        Set(list.split(separator: "\n").compactMap(Self.init))
    }

    private init?(_ line: Substring) {
        var name: Substring?
        var address: Substring?
        for field in line.split(separator: " ") {
            if field.hasPrefix("name=") { name = field.dropFirst("name=".count) }
            if field.hasPrefix("addr=") { address = field.dropFirst("addr=".count) }
        }
        guard let name, let address, let parsed = SharedSettings.parse(name) else { return nil }
        let hostEnd = address.lastIndex(of: ":") ?? address.endIndex
        self.name = NodeFault.safe(parsed.own)
        host = NodeFault.safe(String(address[..<hostEnd]))
        terms = parsed.settings
    }
}

extension ConnectedClient: CustomStringConvertible {
    /// The client's name and host, as in `billing@10.0.0.7`.
    package var description: String { "\(name)@\(host)" }
}
