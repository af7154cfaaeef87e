import CommandOutput
import RedlockNode

extension Deployment {
    /// Warns if clients of this Cluster have another number of voters. Their locks have other keys, so they would look free.
    func warnOfOtherVoters() async {
        guard endpoints.isOneCluster else { return }
        // In an outage, the subcommand's own query waits for the nodes once more.
        var brief = self
        brief.timeout = timeout ?? .seconds(1)
        let lists = await Connections(inspecting: brief).queryUnchecked { node, _ throws(NodeFault) in
            try await node.connectedClients(of: self).get().clients
        }
        let clients = lists.flatMap { (try? $0.get()) ?? [] }.filter { $0.settings.nodeCount != endpoints.count }
        guard let mismatch = SettingsMismatch(among: Set(clients), from: sharedSettings, nodes: endpoints) else { return }
        StandardError.log("warning: this command does not see the locks of a client that differs from it. \(mismatch.reason)")
    }
}
