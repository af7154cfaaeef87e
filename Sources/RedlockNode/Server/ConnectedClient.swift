/// A client of this library that is connected to a node.
package struct ConnectedClient: Hashable, Sendable {
    /// The client's configured name, without the settings that are appended to it.
    package let name: String
    /// The address from which the client connects, as the node sees it, without the port.
    package let host: String
    /// The settings that the client announces in its connection's name.
    package let settings: SharedSettings

    init?(name: ArraySlice<UInt8>, host: ArraySlice<UInt8>) {
        guard let parsed = SharedSettings.parse(Substring(decoding: name, as: UTF8.self)) else { return nil }
        self.name = NodeFault.safe(parsed.own)
        self.host = NodeFault.safe(String(decoding: host, as: UTF8.self))
        settings = parsed.settings
    }
}

extension ConnectedClient: CustomStringConvertible {
    /// The client's name and host, as in `billing@10.0.0.7`.
    package var description: String { "\(name)@\(host)" }
}
