/// A client of this library that is connected to a node.
package struct ConnectedClient: Hashable, Sendable {
    /// Its own name, without the settings.
    package let name: String
    /// Where it runs.
    package let host: String
    package let terms: SharedSettings

    /// The clients in an answer to CLIENT LIST, each of them once. Others, such as redis-cli, are left out.
    package static func all(in list: String) -> Set<ConnectedClient> {
        Set(list.split(separator: "\n").compactMap(Self.init))
    }

    private init?(_ line: Substring) {
        var (name, address): (Substring?, Substring?)
        for field in line.split(separator: " ") {
            if field.hasPrefix("name=") { name = field.dropFirst(5) }
            if field.hasPrefix("addr=") { address = field.dropFirst(5) }
        }
        guard let name, let address, let (own, terms) = SharedSettings.parse(name) else { return nil }
        self.name = NodeFault.safe(own)
        host = NodeFault.safe(String(address[..<(address.lastIndex(of: ":") ?? address.endIndex)]))
        self.terms = terms
    }
}

extension ConnectedClient: CustomStringConvertible {
    /// Its name and host, as in `billing@10.0.0.7`.
    package var description: String { "\(name)@\(host)" }
}
