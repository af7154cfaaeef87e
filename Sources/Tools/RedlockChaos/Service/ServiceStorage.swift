import CommandOutput
import FaultyLinks
import Foundation
import NIOCore
import NIOPosix
import Synchronization

/// The database in which a service keeps its data, and each copy's link to it.
final class ServiceStorage: Sendable {
    private static let connectionTimeout = TimeAmount.seconds(5)
    /// How long a server may still accept connections after its shutdown has ended the service's sessions.
    private static let shutdownTime = Duration.seconds(2)

    let url: StorageURL
    private let proxy: FaultProxy
    private let address: String
    private let firstOutage = Mutex<String?>(nil)

    init(_ url: StorageURL, copies: Int) async throws {
        do { address = try await Self.answeringAddress(of: url.host, port: url.port) } catch {
            throw ToolFailure(
                "the data store at \(url.host), port \(url.port), does not respond (\(Self.cause(error))); start it, or correct --storage")
        }
        self.url = url
        proxy = try await FaultProxy(clients: copies, nodePorts: [url.port], forwardsHalfClosure: true)
        for link in links { await link.forwardNewConnections(to: url.port, on: address) }
    }

    /// The links, indexed by copy.
    var links: [FaultLink] { proxy.links.map { $0[0] } }

    func url(for copy: Int) -> String { url.through(port: links[copy].port) }

    func stop() async { await proxy.stop() }

    /// Why the service's failures prove nothing, if the storage has ever failed to answer. It may have lost data even if it is back.
    var outage: String? { firstOutage.withLock { $0 } }

    /// Tries the storage now, and returns whether it has answered every time.
    ///
    /// - Parameter whileCopiesRun: a server that is busy with one copy may leave the earlier probes in its listen backlog. A timeout
    ///   then proves nothing.
    @discardableResult func hasAlwaysAnswered(whileCopiesRun: Bool) async -> Bool {
        if outage != nil { return false }
        do {
            _ = try await Self.answeringAddress(of: address, port: url.port)
        } catch ChannelError.connectTimeout where whileCopiesRun {
        } catch {
            let sentence = "the data store at \(url.host), port \(url.port), stopped responding during the run (\(Self.cause(error)))"
            firstOutage.withLock { $0 = $0 ?? sentence }
        }
        return outage == nil
    }

    /// Returns whether the storage may have caused a failure that the service has just had.
    func mayExplainFailure() async -> Bool {
        let deadline = ContinuousClock.now + (url.listensDuringShutdown ? Self.shutdownTime : .zero)
        // A crash cancels the task that judges it, which must not shorten the wait. A restart closes the port only briefly.
        let probes = Task {
            while await hasAlwaysAnswered(whileCopiesRun: true), .now < deadline { try? await Task.sleep(for: .milliseconds(20)) }
        }
        await probes.value
        return outage != nil
    }

    /// Tries the storage twice a second until the task is cancelled, to notice a restart too.
    func watch() async {
        guard !url.limitsSilentConnections else { return }
        while !Task.isCancelled, await hasAlwaysAnswered(whileCopiesRun: true) { try? await Task.sleep(for: .milliseconds(500)) }
    }

    /// Finds the IP address at which the host accepts a connection, and closes that without sending a byte.
    private static func answeringAddress(of host: String, port: Int) async throws -> String {
        let bootstrap = ClientBootstrap(group: .singletonMultiThreadedEventLoopGroup).connectTimeout(connectionTimeout)
        let channel = try await bootstrap.connect(host: host, port: port).get()
        let address = channel.remoteAddress?.ipAddress
        try? await channel.close()
        guard let address else { throw ChannelError.eof }
        return address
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
