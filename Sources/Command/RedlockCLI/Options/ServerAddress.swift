import RedlockNode

/// Where a node's keys are, without any credentials. It tells whether two lists of nodes may have a server in common. Pure.
struct ServerAddress: Codable, Sendable {
    /// A hostname, an IP address, or the path of a Unix socket.
    private let host: String
    /// Nil for a Unix socket.
    private let port: Int?
    private let database: Int

    /// The servers and witnesses in these URLs, as far as the URLs are valid.
    static func all(in urls: [String]) -> [ServerAddress] {
        urls.compactMap { try? NodeEndpoint($0) }.flatMap { node in
            ([node] + node.witnessEndpoints).map { endpoint -> ServerAddress in
                switch endpoint.address {
                case .host(let host, let port): ServerAddress(host: host, port: port, database: node.database)
                case .unixSocket(let path): ServerAddress(host: path, port: nil, database: node.database)
                }
            }
        }
    }

    func hasPortAndDatabase(of other: ServerAddress) -> Bool { port != nil && port == other.port && database == other.database }

    /// No name is looked up, so a name may stand for any IP address.
    func mayEqual(_ other: ServerAddress) -> Bool {
        guard port == other.port, database == other.database else { return false }
        guard port != nil else { return host == other.host }
        // A search domain completes a short name, and a name may end with a dot.
        return isName != other.isName || "\(host).".hasPrefix("\(other.host).") || "\(other.host).".hasPrefix("\(host).")
    }

    private var isName: Bool { !host.contains(":") && host.contains { $0.isLetter } }
}

extension Settings {
    var serverAddresses: [ServerAddress] { ServerAddress.all(in: nodes?.map(\.text) ?? []) }
}
