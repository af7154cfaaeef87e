extension WitnessReport {
    /// The commands that ask a Sentinel for its own id, and for the primary that it monitors under `name`.
    ///
    /// Address and epoch come from one reply, because during a failover they change at different moments.
    static func sentinelCommands(name: String) -> [[String]] { [["SENTINEL", "MYID"], ["SENTINEL", "MASTER", name]] }

    /// Parses a Sentinel's replies to `sentinelCommands`.
    init(sentinelReplies replies: [RESPValue], name: String) throws(NodeFault) {
        for case .error(let text) in replies { throw Self.sentinelFault(text, name: name) }
        let malformed = NodeFault(.protocolViolation, "does not answer as a Sentinel does")
        guard replies.count == 2, let id = replies[0].text, case .array(let items) = replies[1] else { throw malformed }
        var fields: [String: String] = [:]
        for index in stride(from: 0, to: items.count - 1, by: 2) {
            if let key = items[index].text { fields[key] = items[index + 1].text }
        }
        guard let host = fields["ip"], let port = fields["port"], let address = NodeEndpoint.Address(reportedHost: host, port: port),
            let epoch = fields["config-epoch"].flatMap({ UInt64($0) })
        else { throw malformed }
        self.init(witnessID: id, location: PrimaryLocation(address: address, epoch: epoch))
    }

    private static func sentinelFault(_ text: String, name: String) -> NodeFault {
        let shown = NodeFault.safe(text)
        if text.hasPrefix("ERR No such master") {
            return NodeFault(.unfit, "monitors no primary named \"\(NodeFault.safe(name))\"; `SENTINEL MASTERS` lists the names")
        }
        if text.hasPrefix("ERR unknown command") {
            return NodeFault(.unfit, "is not a Sentinel; list the Sentinels' ports, 26379 by default")
        }
        if text.hasPrefix("NOPERM") {
            return NodeFault(.denied, "does not let this user ask for the primary (\(shown)); grant +sentinel|master and +sentinel|myid")
        }
        return NodeFault(errorReply: text)
    }
}
