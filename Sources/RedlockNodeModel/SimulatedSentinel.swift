package import RedlockNode

/// A model of what one Sentinel knows about the primary that it monitors, and of its replies (`sentinel.c`). A pure value.
///
/// The simulator decides when each Sentinel learns of a failover. `WitnessContractTests` compares the model with real
/// Sentinels.
package struct SimulatedSentinel: Sendable {
    /// The address of a server, as a Sentinel announces it.
    package struct Address: Hashable, Sendable {
        package let host: String
        package let port: Int

        package init(host: String, port: Int) {
            self.host = host
            self.port = port
        }
    }

    private let id: String
    private let name: String
    /// The server that `SENTINEL MASTER` describes. A failover's leader keeps the former primary here until the end.
    package private(set) var monitored: Address
    /// The run ID in the monitored server's latest `INFO`; empty until the Sentinel has read one.
    package var runID = ""
    private var epoch: UInt64 = 0
    /// The replica that this Sentinel has promoted, while it waits for the other replicas to synchronize with that.
    private var promoted: Address?

    package init(id: String, monitoring primary: Address, as name: String) {
        self.id = id
        self.name = name
        monitored = primary
    }

    /// Adopts the configuration in another Sentinel's hello message, if its epoch is newer.
    package mutating func learn(primary: Address, epoch: UInt64) {
        guard epoch > self.epoch else { return }
        self.epoch = epoch
        if primary != monitored { monitor(primary) }
    }

    /// Enters the state `reconf_slaves` as the leader of a failover. The epoch changes now, and the monitored server later.
    package mutating func promote(_ replica: Address, epoch: UInt64) {
        self.epoch = epoch
        promoted = replica
    }

    /// Ends the failover that this Sentinel leads, if any: all replicas have synchronized, or `failover-timeout` is over.
    package mutating func finishFailover() {
        if let promoted { monitor(promoted) }
    }

    private mutating func monitor(_ primary: Address) {
        monitored = primary
        runID = ""
        promoted = nil
    }

    /// The reply to a `SENTINEL` command; nil for any other command.
    package func reply(to arguments: [[UInt8]]) -> RESPValue? {
        let words = NodeServer.Words(arguments[...])
        guard words.text(0).uppercased() == "SENTINEL" else { return nil }
        let isMonitored = words.text(2) == name
        switch words.text(1).uppercased() {
        case "MYID":
            return .string(id)
        case "MASTER":
            guard isMonitored else { return .error("ERR No such master with that name") }
            return .array(fields.flatMap { [.string($0.name), .string($0.value)] })
        case "GET-MASTER-ADDR-BY-NAME":
            guard isMonitored else { return .null }
            let primary = promoted ?? monitored
            return .array([.string(primary.host), .string("\(primary.port)")])
        default:
            return .error("ERR not simulated")
        }
    }

    /// The fields of `SENTINEL MASTER` that say which server is the primary, in their real order.
    private var fields: [(name: String, value: String)] {
        let server = [("name", name), ("ip", monitored.host), ("port", "\(monitored.port)"), ("runid", runID)]
        let progress =
            promoted == nil ? [("flags", "master")] : [("flags", "master,failover_in_progress"), ("failover-state", "reconf_slaves")]
        return server + progress + [("config-epoch", "\(epoch)")]
    }
}
