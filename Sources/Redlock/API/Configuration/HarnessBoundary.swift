import RedlockCore
package import RedlockNode
import Synchronization

/// Keeps a program under `redlock-chaos test` from locking on its real servers, where a test's cooldown would skip the real job.
///
/// The variables do not begin with REDLOCK_, so that `redlock run` passes them on to its command.
package enum HarnessBoundary {
    /// The loopback ports of the harness's nodes, separated by commas.
    private static let portsVariable = "_REDLOCK_HARNESS_PORTS"
    /// The file that gets a line for each refused node. A script may hide both the error and the exit status from the harness.
    private static let refusalsVariable = "_REDLOCK_HARNESS_REFUSALS"
    private static let inProcessPorts = Mutex<Set<Int>>([])

    /// The variables that confine a program to `nodes`.
    ///
    /// - Parameter refusals: the path of an existing file.
    package static func variables(allowing nodes: [NodeEndpoint], refusals: String) -> [String: String] {
        let ports = Set(nodes.flatMap(addresses).compactMap(loopbackPort))
        return [portsVariable: ports.sorted().map { "\($0)" }.joined(separator: ","), refusalsVariable: refusals]
    }

    /// Allows the port of a node that the testing kit runs in this process.
    package static func allow(inProcessPort port: Int) { inProcessPorts.withLock { _ = $0.insert(port) } }

    /// Throws if this process runs under the harness, and a node is not one of the harness's.
    package static func refuseOtherNodes(among nodes: [NodeEndpoint]) throws(RedlockError) {
        guard let listed = System.variable(portsVariable) else { return }
        let ports = inProcessPorts.withLock { $0 }.union(listed.split(separator: ",").compactMap { Int($0) })
        for node in nodes where !addresses(of: node).allSatisfy({ loopbackPort(of: $0).map(ports.contains) == true }) {
            if let path = System.variable(refusalsVariable) { System.append("\(node)\n", toExistingFile: path) }
            throw RedlockError(.invalidConfiguration, refusal(of: "\(node)"))
        }
    }

    package static func refusal(of node: String) -> String {
        "\(node) is refused, because it is not one of the nodes of `redlock-chaos test`; in the service, take the nodes from "
            + "REDLOCK_NODES, and not from --config or --node; in the check, use no locks, because it gets no nodes"
    }

    private static func addresses(of node: NodeEndpoint) -> [NodeEndpoint.Address] { [node.address] + (node.failover?.witnesses ?? []) }

    private static func loopbackPort(of address: NodeEndpoint.Address) -> Int? {
        guard case .host(let host, let port) = address, host == "127.0.0.1" || host == "localhost" else { return nil }
        return port
    }
}
