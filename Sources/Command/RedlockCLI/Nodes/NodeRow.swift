import CommandOutput
import RedlockCore
import RedlockNode

/// One node in the output of any subcommand. The property names are JSON keys, and nil properties are omitted.
struct NodeRow: Encodable, Sendable {
    let node: String
    var state, outcome, holder, holderName, type, reason, flavour, version, role, mode: String?
    var ttlMs, quarantineMs, uptimeMs, roundTripUs: Int64?
    var fencingToken: UInt64?

    init(_ node: String) { self.node = node }

    /// A row with the node's voting state (votes, quarantined, unfit or unreachable) and the reason for it.
    init(_ node: String, _ votingStatus: NodeVotingStatus?, _ fault: NodeFault?) {
        self.node = node
        quarantineMs = votingStatus?.endlessQuarantineReason == nil ? votingStatus?.quarantine?.milliseconds : nil
        if let fault {
            state = fault.isRefusal ? "unfit" : "unreachable"
        } else {
            state = votingStatus?.quarantine == nil ? "votes" : "quarantined"
        }
        reason = fault?.detail ?? votingStatus?.endlessQuarantineReason
    }

    mutating func addServerDetails(_ server: ServerIdentity) {
        flavour = server.flavour
        version = NodeFault.safe(server.version)
        role = server.role
        mode = server.mode
        uptimeMs = server.uptimeSeconds * 1000
    }

    /// A row with what the node stores for one lock.
    init(_ node: String, _ snapshot: LockSnapshot) {
        self.node = node
        fencingToken = snapshot.fencing
        quarantineMs = snapshot.quarantine?.milliseconds
        switch snapshot.state {
        case .free: state = "free"
        case .held(let token, let ttl):
            state = "held"
            holder = Escaping.token(token)
            holderName = LockValue(token).name
            ttlMs = ttl?.milliseconds
        case .wrongType(let type):
            state = "wrong_type"
            self.type = type
        case .unavailable(let fault):
            state = fault.isRefusal ? "unfit" : "unreachable"
            reason = fault.detail
        }
    }

    /// The node's voting state, as tables show it.
    var vote: String { problem ?? quarantineMs.map { "quarantined \(Duration.milliseconds($0).countdown)" } ?? "votes" }

    /// The text that replaces the cells of the node's table row if the node has no data to show.
    fileprivate var problem: String? {
        switch state ?? outcome {
        case nil: "not asked yet"
        case "unseen": "votes; to see its locks the user needs +scan +getrange +pttl, and no rename-command for them"
        case "unfit": "no vote: \(reason ?? "")"
        case "quarantined" where reason != nil: "quarantined: \(reason ?? "")"
        case "unreachable": "unreachable: \(reason ?? "")"
        case "wrong_type": "wrong type (\(type ?? "")): another program wrote this key"
        default: nil
        }
    }
}

extension [NodeRow] {
    /// A sentence for each node that does not vote or whose locks cannot be read, with the reason.
    var remarks: [String] { filter { $0.state != "votes" }.map { "\($0.node): \($0.vote)" } }
}

extension Table {
    /// A table with one row for each node. A node without data shows the reason instead of its cells.
    init(_ columns: Column..., nodes: [NodeRow], cells: (NodeRow) -> [String]) {
        self.init(columns)
        for node in nodes { add([node.node] + (node.problem.map { [$0] } ?? cells(node))) }
    }
}
