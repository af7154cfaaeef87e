import CommandOutput
import Redlock
import RedlockCore
import RedlockNode

/// The doctor's checks of the number of nodes, their votes, and the settings of their clients.
extension Diagnosis {
    var nodeCount: [Finding] {
        let count = facts.count
        if count == 1, failsOver { return ok(.nodes, "1 failover-capable node: no lock can be acquired during a failover") }
        if count < 3 {
            let detail = "\(count == 1 ? "1 node: if it" : "2 nodes: if one") is lost, no lock can be acquired"
            let remedy = "use 3 or 5 independent servers, \(SharedSettings.inAllClients)"
            return [Finding(.nodes, .warning, detail, remedy)]
        }
        if !deployment.hasVoters, Set(known.compactMap(\.server?.runID)).count < known.count {
            return conclude(.unknown(.nodes, doubt: "some share a server, see distinct"))
        }
        if let finding = shortHostListFinding { return [finding] }
        let survives = "\(count) \(deployment.hasVoters ? "voters" : "nodes") survive the loss of \(count - needed)"
        if count % 2 == 1 { return ok(.nodes, survives) }
        let remedy = "add or remove one node: follow \"Add or remove a node\" in the runbook"
        return [Finding(.nodes, .warning, "\(survives), the same as \(count - 1)", remedy)]
    }

    /// Warns if the hosts in a URL tolerate fewer failures than its voters. A single host is a provider's endpoint for all nodes.
    private var shortHostListFinding: Finding? {
        guard deployment.hasVoters, let hosts = facts[0].failover?.settings.witnesses.count, (2..<facts.count).contains(hosts) else {
            return nil
        }
        return Finding(
            .nodes, .warning, "\(facts.count) voters, but all stop after the loss of \((hosts + 1) / 2) of the \(hosts) hosts in the URL",
            "list \(facts.count) hosts on different machines, \(SharedSettings.inAllClients)",
            why: "Each voter needs a majority of the listed hosts, even if those are replicas.")
    }

    var reachable: [Finding] {
        let answering = facts.count == 1 ? "the node responds" : "all \(facts.count) respond"
        let accepting = facts.count == 1 ? ", and accepts a client" : ", and accept a client"
        let summary = facts.contains { $0.libraryFault != nil } ? answering : answering + accepting
        return checkEachNode(.reachable, otherwise: summary) { node in
            if let fault = node.fault { return Finding(.reachable, .error, fault.detail, Self.remedy(of: fault, on: node)) }
            // Missing ACL permissions and unfit servers are reported by checks of their own.
            guard let fault = node.libraryFault, node.mayLock || !fault.deniesOnlyThisUser, node.refusal == nil else { return nil }
            if fault.causes.contains(.severalServers), node.addresses.hasSeveralServers { return nil }
            return Finding(
                .reachable, .error, "responds, but clients cannot use it: \(fault.detail)", Self.remedy(of: fault, on: node))
        }
    }

    /// The remedy that the doctor prints below a fault of a node's server.
    static func serverRemedy(of fault: NodeFault, on node: NodeFacts) -> String {
        let checkProcess = "check its process: it may be stalled, swapping or busy with a slow command"
        // A server at its limit accepts no connection over which the doctor could read that limit.
        let raiseClientLimit =
            "disconnect some of its clients, and choose a NUMBER above that of `CONFIG GET maxclients` and below its limit of open files; "
            + "then \(node.configRemedy("maxclients NUMBER"))"
        let allowWrites = "if no other data needs a replica, \(node.configRemedy("min-replicas-to-write 0"))"
        let setPassword = "unless that locks other programs out, run on its own machine \(node.configRemedy("requirepass PASSWORD"))"
        // That procedure moves clients one by one, which is unsafe while the server, or a replica in its place, can grant locks.
        let replaceNode = "if it has stopped for good, follow \"Replace a node\" in the runbook"
        let mayBeGone = node.fault?.kind == .notConnected && node.failover == nil
        // A fault that quotes others can have several causes. The first one in this list decides.
        let remedies: [(cause: NodeFault.Cause, text: String)] = [
            (.noKnownPrimary, "fix the hosts shown above, or wait for the failover to end; then run doctor again"),
            (.protectedMode, "\(setPassword); then \(loginRemedy)"),
            (.login, loginRemedy),
            (.tooFewReplicas, node.failover == nil ? allowWrites : "start a replica; or, \(allowWrites)"),
            (.renamedCommand, "remove these lines from redis.conf, and \(restartRemedy)"),
            (.clientLimit, raiseClientLimit),
            (.silence, checkProcess),
            (.slowLookup, "check the name servers of this machine, then run doctor again"),
            // A server at its client limit sends that error in plain text, before the TLS handshake.
            (.noTLSReply, "write redis:// if it has no TLS; otherwise it has too many clients: \(raiseClientLimit)"),
        ]
        if let remedy = remedies.first(where: { fault.causes.contains($0.cause) }) { return remedy.text }
        return switch fault.kind {
        case .protocolViolation: "another program listens there, so correct the URL, \(SharedSettings.inAllClients)"
        case .denied, .cannotSubscribe, .notServing, .tls, .unfit: "fix the error shown above, then run doctor again"
        case .stalled, .timedOut: checkProcess
        case .tooBusy: "run doctor again when this machine has less to do"
        case .notConnected, .closed, .overloaded, .quarantined:
            "start the server; \(mayBeGone ? "\(replaceNode); otherwise" : "or") correct its URL, \(SharedSettings.inAllClients)"
        }
    }

    private static let loginRemedy =
        "add the user and the password to the file for --config (user: with password-file: or password-env:), or to REDLOCK_NODES"

    var quorum: [Finding] {
        let statuses = facts.filter { $0.voteFault == nil }.compactMap(votingStatus)
        // A server that is listed twice has one vote.
        func countVotes(of statuses: [NodeVotingStatus]) -> Int {
            deployment.hasVoters ? statuses.count : Set(statuses.map(\.identity.runID)).count
        }
        let votes = countVotes(of: statuses.filter(\.votesForClients))
        let eventualVotes = countVotes(of: statuses.filter { $0.endlessQuarantineReason == nil })
        let denying = facts.count(where: \.deniesOnlyThisUser)
        let voters = votes == 0 && denying > 0 ? "at most \(NodeShare(denying, of: facts.count))" : "\(NodeShare(votes, of: facts.count))"
        let count = "\(voters) can vote" + (facts.count == 1 ? "" : ", the quorum is \(needed)")
        if votes < needed, eventualVotes + denying >= needed, denying > 0 {
            let granting = eventualVotes + facts.count { $0.deniesOnlyThisUser && $0.isDeniedOnlyRenewal }
            let detail = "this user may not \(granting >= needed ? "renew" : "acquire") locks; whether other users can was not tried"
            return [Finding(.quorum, .error, detail, "run doctor as the clients' user; if this is that user, see rights")]
        }
        if votes < needed {
            let repair = facts.count == 1 ? "fix the other errors shown here" : "fix the nodes shown here until \(needed) can vote"
            let remedy = eventualVotes >= needed ? "wait, or follow the advice under uptime" : repair
            return [Finding(.quorum, .error, "\(count): no lock can be acquired", remedy)]
        }
        if votes > needed || votes == facts.count || facts.count < 3 { return ok(.quorum, count) }
        let detail = "\(count): if one more is lost, no lock can be acquired"
        return [Finding(.quorum, .warning, detail, "fix these nodes, one after the other")]
    }

    var distinct: [Finding] {
        var summary = facts.count == 1 ? "1 server" : "\(known.count) different servers"
        if deployment.hasVoters {
            let slots = deployment.endpoints.compactMap(\.voter).map { "\($0.slot)" }
            summary += "; moving a voter's slot (\(slots.joined(separator: ", "))) pauses it, so move only one in each pause"
        }
        let unexamined = known.filter { !$0.addresses.isComplete }.map(\.name)
        let doubt = unexamined.isEmpty ? nil : "not all addresses of \(unexamined.joined(separator: ", ")) could be asked"
        return checkEachNode(.distinct, otherwise: summary, doubt: doubt) { node in
            if node.addresses.hasSeveralServers {
                let addresses = node.addresses.runIDs.keys.sorted().joined(separator: ", ")
                return Finding(
                    .distinct, .error, "is several servers: different ones respond at the addresses of its name (\(addresses))",
                    "use a hostname that resolves to only one server, or an IP address, \(SharedSettings.inAllClients)")
            }
            if node.runIDs.count > 1 {
                return Finding(
                    .distinct, .error, "is several servers: another one responds on each connection, as behind a proxy",
                    node.failover == nil
                        ? "use the URL of each server itself, \(SharedSettings.inAllClients)"
                        : "run doctor again if it has just failed over; "
                            + "otherwise use an endpoint that routes only to the primary, \(SharedSettings.inAllClients)")
            }
            guard let server = node.server, let first = facts.first(where: { $0.server?.runID == server.runID }),
                first.name != node.name
            else { return nil }
            if let voter = node.failover?.settings.voter { return sharedShardFinding(of: voter, with: first) }
            return Finding(
                .distinct, .error, "is the same server as \(first.name)",
                "replace it by the URL of another server, \(SharedSettings.inAllClients)")
        }
    }

    private func sharedShardFinding(of voter: ClusterVoter, with other: NodeFacts) -> Finding {
        let isValkey = other.server?.flavour == "valkey"
        let fix = "`\(isValkey ? "valkey" : "redis")-cli --cluster fix HOST:PORT`"
        let warning = isValkey ? " (Redis's tool, or one before Valkey 9, would lose the slot's keys outside database 0)" : ""
        return Finding(
            .distinct, .warning, "is on the same shard as \(other.name)",
            "move its slot to a shard without a voter, and add one if there is none: `CLUSTER SETSLOT \(voter.slot) IMPORTING SOURCE_ID` "
                + "on the target, `CLUSTER SETSLOT \(voter.slot) MIGRATING TARGET_ID` on the source, then \(fix)\(warning)",
            why: "Locks are safe all the same, but both voters fail together, and may then leave no quorum.")
    }

    var clients: [Finding] {
        let lists = facts.compactMap(\.clients)
        guard !lists.isEmpty else { return conclude(.unknown(.clients, doubt: whyNoClientList)) }
        let comparison = ClientSettingsComparison(facts.map(\.clients), in: deployment)
        let why = ([Finding.Check.clients.why] + comparison.consequences.map { "\($0.prefix(1).uppercased())\($0.dropFirst())." })
            .joined(separator: " ")
        var problems = comparison.outliers.map { Self.finding(about: $0, why: why) }
        if let refusals = comparison.refusals {
            problems.append(
                Finding(
                    .clients, .warning, refusals,
                    "find the other client in their log, and correct the nodes or ?voters= of the one that is wrong, "
                        + SharedSettings.inAllClients))
        }
        problems += comparison.namesWithSeveralPrefixes.map { name in
            Finding(
                .clients, .warning, "clients named \(name) use several prefixes, so they do not exclude each other",
                "use the same keyPrefix, \(SharedSettings.inAllClients); "
                    + "or give different services a connection.clientName of their own")
        }
        let own = differences(from: comparison)
        if !own.isEmpty {
            let isThrowaway =
                own.count == 1 && comparison.majority[deployment.sharedSettings.prefix]?.quarantines == false
                && deployment.sharedSettings.quarantines
            let remedy =
                isThrowaway
                ? "the clients use throwaway=true or have no quarantine; in production, remove that, \(SharedSettings.inAllClients)"
                : "give it the clients' nodes, prefix and max-ttl, for example in the file for --config"
            problems.append(
                Finding(
                    .clients, comparison.conflictingClient == nil ? .warning : .error,
                    "this command has other settings than the clients: \(own.joined(separator: ", "))", remedy, why: why))
        }
        let majority = comparison.majority[deployment.sharedSettings.prefix]
        if let majority, let doubt = comparison.differences(of: deployment.sharedSettings, from: majority).first {
            return conclude(.unknown(.clients, doubt: "whether this command has the clients' nodes, because \(doubt)"), unless: problems)
        }
        let count = comparison.hosts == 1 ? "1 machine" : "\(comparison.hosts) machines"
        return ok(
            .clients, comparison.hosts == 0 ? "none is connected" : "those on \(count) have the same settings",
            unless: problems)
    }

    private var whyNoClientList: String {
        let faults = facts.compactMap(\.clientListFault)
        if faults.contains(where: { $0.causes.contains(.longReply) }) {
            return "a node has so many connections that its CLIENT LIST is too long to read, for clients too"
        }
        let cause = faults.first.map { $0.causes.contains(.permission) ? " (+client|list)" : ": one \($0.detail)" }
        return "no node responded to CLIENT LIST\(cause ?? "")"
    }

    private static func finding(about outliers: ClientSettingsComparison.Outliers, why: String) -> Finding {
        switch outliers.kind {
        case .conflict:
            Finding(
                .clients, .error, "\(outliers)", "stop those that differ, and make the settings equal, \(SharedSettings.inAllClients)",
                why: why)
        case .database:
            Finding(
                .clients, .warning, "\(outliers)",
                "if the same locks are meant, correct the database in the URL that is wrong, \(SharedSettings.inAllClients)",
                why: "Clients in different databases do not exclude each other.")
        case .hosts:
            Finding(
                .clients, .warning, "\(outliers)", "compare their URLs with the other clients'; if more than an alias differs, stop them")
        }
    }

    /// How the doctor's settings differ from those of the connected clients. If they do, it may be examining other
    /// locks than theirs.
    private func differences(from comparison: ClientSettingsComparison) -> [String] {
        let own = deployment.sharedSettings
        let prefix = deployment.configuration.comparablePrefix(on: deployment.endpoints)
        guard let majority = comparison.majority[own.prefix] else {
            // Running without a prefix is taken as deliberate if there are several services with different prefixes.
            let isDeliberate = deployment.prefix.isEmpty && comparison.majority.count > 1
            let isUsedElsewhere = facts.contains { $0.clients?.clients.contains { $0.settings.prefix == own.prefix } == true }
            return comparison.hosts == 0 || isDeliberate || isUsedElsewhere
                ? [] : ["none of them uses its prefix \"\(Escaping.visible(prefix))\""]
        }
        let found = comparison.differences(of: own, from: majority)
        let conflicts = found.filter { $0.kind == .conflict }
        // A different node list may only use other host names. It is reported if some node has no client with our
        // prefix.
        let unused = facts.filter { node in node.clients.map { !$0.clients.contains { $0.settings.prefix == own.prefix } } ?? false
        }
        let others =
            found == conflicts || unused.isEmpty
            ? [] : ["none of them uses \(unused.map(\.name).joined(separator: ", "))"]
        return conflicts.map(\.description) + others
    }
}
