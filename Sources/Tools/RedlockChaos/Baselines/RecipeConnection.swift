import CommandOutput
import NIOPosix
import RedlockCore
import RedlockNode

/// One recipe client's connection to its server, with the hook that interrupts the client between two commands.
struct RecipeConnection: Sendable {
    private let node: CommandClient
    let betweenSteps: @Sendable () async throws -> Void

    init(to url: String, _ conduct: Conduct) async throws {
        var options = NodeClientOptions()
        options.clientName = "baseline"
        // Connecting takes long on a busy machine.
        options.connectTimeout = .seconds(10)
        node = try CommandClient(try NodeEndpoint(url), options: options, on: MultiThreadedEventLoopGroup.singleton.next())
        betweenSteps = conduct.betweenSteps
        do {
            try await node.link.waitUntilUp()
        } catch {
            node.link.close()
            throw error
        }
    }

    /// Sends a command, and reconnects first if the connection was lost.
    @discardableResult
    func run(_ arguments: String...) async throws -> RESPValue {
        try await node.link.waitUntilUp()
        let reply = try await node.link.command(arguments, timeout: .seconds(30))
        if case .error(let text) = reply { throw ToolFailure("\(arguments[0]) returned \(NodeFault.safe(text))") }
        return reply
    }

    /// Stores a random token with `SET NX PX` and returns the token, or nil if the key already exists.
    func setNX(_ key: String, _ ttl: String) async throws -> String? {
        let token = String(UInt64.random(in: .min ... .max), radix: 16)
        return try await run("SET", key, token, "NX", "PX", ttl) == .status("OK") ? token : nil
    }

    func close() { node.link.close() }
}
