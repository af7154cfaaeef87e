import CommandOutput
import RedisServers
import RedlockCore
import RedlockNode

extension RedisServer {
    /// Runs a command and returns its reply, or an empty string if it fails, because a fault may have killed the
    /// server.
    @discardableResult func operate(_ arguments: String...) async -> String { (try? await command(arguments, seconds: 1)) ?? "" }

    /// Makes this server a replica of `primary`, and waits until the initial synchronization is complete.
    func copy(_ primary: RedisServer) async throws {
        let hasCopied = await eventually(within: .seconds(20), every: .milliseconds(50)) {
            // Repeat the command, because another fault may restart either server at any moment.
            await operate("REPLICAOF", "127.0.0.1", "\(primary.port)")
            return await operate("INFO", "replication").contains("master_link_status:up")
        }
        if !hasCopied { throw ToolFailure("the server on port \(port) did not copy that on port \(primary.port) within 20 s") }
    }

    /// Spares clients the pause at first use, if this new server is the primary behind an address that fails over.
    func admitFirstTerm() async throws {
        let server = try ServerIdentity(ServerInfo(try await cli("INFO")), readAt: BootClock.now())
        let term = Term(runID: server.runID, replicationID: server.replicationID ?? "", epoch: 0)
        try await perform("EVAL", TermMarker.recordSource, "1", TermMarker.key(prefix: ""), term.runID, term.replicationID, "0", "0", "0")
        let reply = try await command(TermMarker.command(admitting: term, prefix: ""))
        if reply != "1" { throw ToolFailure("the server on port \(port) was not admitted: \(reply)") }
    }

    func promote() async { await operate("REPLICAOF", "NO", "ONE") }
}
