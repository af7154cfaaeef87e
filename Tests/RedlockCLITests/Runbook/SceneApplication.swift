import NIOCore
import NIOPosix
import Synchronization

/// An application that shares the locks' server, and keeps raising a counter there as the default user.
///
/// Like many Redis clients, it stays on its connection whatever the server replies, and opens another only when that is closed.
final class SceneApplication: Sendable {
    /// The counter's value after each confirmed write.
    private let values = Mutex<[Int]>([])

    var confirmedWrites: Int { values.withLock { $0.count } }

    /// Whether the counter has ever fallen back, so that a value came twice.
    var hasLostWrites: Bool { values.withLock { Set($0).count < $0.count } }

    /// Writes until the task is cancelled.
    ///
    /// - Parameter port: where a new connection goes.
    func run(port: @Sendable () async throws -> Int) async throws {
        while true {
            try? await writeUntilClosed(port: port())
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    /// Waits for two confirmations, because the first may be that of an earlier write.
    func waitForWrite() async throws {
        let target = confirmedWrites + 2
        try await patiently("the application's writes succeed") { confirmedWrites >= target }
    }

    private func writeUntilClosed(port: Int) async throws {
        let bootstrap = ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
        let connection = try await bootstrap.connect(host: "127.0.0.1", port: port) { channel in
            channel.eventLoop.makeCompletedFuture { try NIOAsyncChannel<ByteBuffer, ByteBuffer>(wrappingChannelSynchronously: channel) }
        }
        try await connection.executeThenClose { replies, requests in
            let request = ByteBuffer(string: "INCR visits\r\n")
            try await requests.write(request)
            for try await reply in replies {
                let value = String(buffer: reply).wholeMatch(of: /:(\d+)\s+/).flatMap { Int($0.1) }
                if let value { values.withLock { $0.append(value) } }
                try await Task.sleep(for: .milliseconds(20))
                try await requests.write(request)
            }
        }
    }
}
