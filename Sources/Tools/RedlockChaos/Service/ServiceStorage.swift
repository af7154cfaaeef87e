import CommandOutput
import FaultyLinks
import Foundation
import NIOCore
import NIOPosix

/// The database in which a service keeps its data, and each copy's link to it.
struct ServiceStorage: Sendable {
    private static let connectionTimeout = TimeAmount.seconds(5)

    let url: StorageURL
    private let proxy: FaultProxy

    init(_ url: StorageURL, copies: Int) async throws {
        let address = try await Self.answeringAddress(of: url)
        self.url = url
        proxy = try await FaultProxy(clients: copies, nodePorts: [url.port], forwardsHalfClosure: true)
        for link in links { await link.forwardNewConnections(to: url.port, on: address) }
    }

    /// The links, indexed by copy.
    var links: [FaultLink] { proxy.links.map { $0[0] } }

    func url(for copy: Int) -> String { url.through(port: links[copy].port) }

    func stop() async { await proxy.stop() }

    /// Finds the IP address at which the host accepts a connection, and closes that without sending a byte.
    private static func answeringAddress(of url: StorageURL) async throws(ToolFailure) -> String {
        let bootstrap = ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup).connectTimeout(connectionTimeout)
        do {
            let channel = try await bootstrap.connect(host: url.host, port: url.port).get()
            let address = channel.remoteAddress?.ipAddress
            try? await channel.close()
            guard let address else { throw ChannelError.eof }
            return address
        } catch {
            throw ToolFailure(
                "the storage at \(url.host), port \(url.port), does not answer (\(cause(error))); start it, or correct --storage")
        }
    }

    private static func cause(_ error: any Error) -> String {
        switch error {
        case let error as NIOConnectionError: error.connectionErrors.last.map { cause($0.error) } ?? "unknown host"
        case let error as IOError: String(cString: strerror(error.errnoCode))
        case ChannelError.connectTimeout: "timed out"
        default: "\(error)"
        }
    }
}
