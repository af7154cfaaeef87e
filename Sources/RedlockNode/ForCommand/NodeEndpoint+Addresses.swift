package import NIOCore
package import RedlockCore

extension NodeEndpoint {
    /// This node at each IP address of its host name. TLS still verifies that name.
    ///
    /// - Returns: nil if the name was not resolved within `timeout`. A node without a host name is its own only address.
    package func atEachAddress(within timeout: Nanoseconds, on eventLoop: any EventLoop) async -> [NodeEndpoint]? {
        guard case .host(let host, let port) = address, !HostSyntax.isIPv4(host), HostSyntax.ipv6(host) == nil else { return [self] }
        let lookup = HostLookup(host: host, port: port, on: eventLoop)
        let timer = eventLoop.scheduleTask(in: .nanoseconds(timeout.count)) { lookup.cancelQueries() }
        defer { timer.cancel() }
        guard let addresses = try? await lookup.addresses.get() else { return nil }
        return Set(addresses.compactMap(\.ipAddress)).sorted().map { server(at: .host($0, port: port), asWitness: false) }
    }
}
