// The problem: a lookup needs the primary's address together with its epoch, and only `SENTINEL MASTER` has both. But the
// Sentinel that leads a failover raises its epoch at the promotion, and changes that address only after all other replicas
// have synchronized, up to `failover-timeout` later. The other Sentinels change both at once.
//
// The idea: in that phase, and only then, take the address from `SENTINEL GET-MASTER-ADDR-BY-NAME`, which has the one that
// the leader announces to the others (`sentinelGetCurrentMasterAddress` in sentinel.c).

extension WitnessReport {
    /// The values of `failover-state` in which the leader of a failover has promoted a replica, and still lists the former primary.
    private static let statesAfterPromotion = ["reconf_slaves", "update_config"]

    /// The commands that ask a Sentinel for its own id, and for the primary that it monitors under `name`.
    package static func sentinelCommands(name: String) -> [[String]] {
        [["SENTINEL", "MYID"], ["SENTINEL", "MASTER", name], ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name]]
    }

    /// Parses a Sentinel's replies to `sentinelCommands`.
    package init(sentinelReplies replies: [RESPValue], name: String, of spelling: URLSpelling) throws(NodeFault) {
        // The last command is optional outside of a failover, so an ACL need not allow it.
        for case .error(let text) in replies.prefix(2) { throw Self.sentinelFault(text, name: name, of: spelling) }
        guard replies.count == 3, let id = replies[0].text, case .array(let items) = replies[1] else { throw Self.malformedSentinel }
        var fields: [String: String] = [:]
        for index in stride(from: 0, to: items.count - 1, by: 2) {
            if let key = items[index].text { fields[key] = items[index + 1].text }
        }
        guard let epoch = fields["config-epoch"].flatMap({ UInt64($0) }) else { throw Self.malformedSentinel }
        if Self.statesAfterPromotion.contains(fields["failover-state"] ?? "") {
            let address = try Self.announcedAddress(in: replies[2], name: name, of: spelling)
            self.init(witnessID: id, primary: NamedPrimary(epoch: epoch, addresses: [address]))
        } else {
            let address = try Self.address(host: fields["ip"], port: fields["port"])
            let process = fields["runid"].flatMap { $0.isEmpty ? nil : NamedPrimary.ID.process(runID: $0) }
            self.init(witnessID: id, primary: NamedPrimary(epoch: epoch, addresses: [address], id: process))
        }
        lacksOptionalRight = replies[2].isDenial
    }

    private static func announcedAddress(in reply: RESPValue, name: String, of spelling: URLSpelling) throws(NodeFault)
        -> NodeEndpoint.Address
    {
        if case .error(let text) = reply { throw sentinelFault(text, name: name, of: spelling) }
        guard case .array(let parts) = reply, parts.count == 2 else { throw malformedSentinel }
        return try address(host: parts[0].text, port: parts[1].text)
    }

    private static func address(host: String?, port: String?) throws(NodeFault) -> NodeEndpoint.Address {
        guard let host, let port, let address = NodeEndpoint.Address(reportedHost: host, port: port) else { throw malformedSentinel }
        return address
    }

    private static let malformedSentinel = NodeFault(.protocolViolation, "does not respond as a Sentinel does")

    private static func sentinelFault(_ text: String, name: String, of spelling: URLSpelling) -> NodeFault {
        let shown = NodeFault.safe(text)
        if text.hasPrefix("ERR No such master") {
            return NodeFault(.unfit, "monitors no primary named \"\(NodeFault.safe(name))\"; `SENTINEL MASTERS` lists the names")
        }
        if text.hasPrefix("ERR unknown command") {
            return NodeFault(.unfit, "is not a Sentinel; list the Sentinels' ports, 26379 by default, \(SharedSettings.inAllClients)")
        }
        if text.hasPrefix("NOPERM") {
            return NodeFault(
                denial: "does not let this user ask for the primary (\(shown)); "
                    + "grant +sentinel|master +sentinel|myid +sentinel|get-master-addr-by-name")
        }
        return NodeFault(errorReply: text, of: spelling)
    }
}
