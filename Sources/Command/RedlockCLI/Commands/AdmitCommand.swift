import ArgumentParser
import CommandOutput
import RedlockCore
import RedlockNode

struct AdmitCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "admit",
        abstract: "Let new servers vote at once.",
        usage: "redlock admit [NODE...] [--yes] [OPTIONS]",
        discussion: """
            A server that started less than --max-ttl ago may have forgotten locks that are still \
            held, so clients ignore its votes. If you know that it is new, admit it. Clients then \
            count its votes within a few seconds. The admission ends when the server restarts.

            Risk: if a server only restarted, or took the place of another one, two clients can \
            hold the same lock. So this command looks at all nodes first. It asks for \
            confirmation if one of them has locks, votes already, or does not answer. Without a \
            terminal, it then admits nothing, unless you add --yes.

            Don't admit a server that was a replica. It has lost fencing counters too, so the \
            next fencing tokens could be smaller. Instead, \(NodeFault.formerReplicaAdvice).

            EXAMPLES
              redlock admit
              redlock admit redis://10.0.0.4:6379 --yes

            JSON
              The same object as that of status, after the admission.

            EXIT STATUS
              0   the servers vote, and are a quorum
              64  wrong usage
              69  a server could not be admitted or does not vote, or too few nodes vote
              74  the output could not be written
              75  not confirmed: nothing was admitted
            """)

    @Argument(help: ArgumentHelp("The nodes to admit, by URL. (default: all)", valueName: "node"))
    var chosen: [String] = []

    @Flag(help: "Do not ask.")
    var yes = false

    @Flag(help: "Print JSON.") var json = false
    @OptionGroup(title: "Nodes") var nodes: NodeOptions

    func run() async throws {
        let deployment = try nodes.deployment()
        let admission = Admission(
            deployment: deployment, chosen: try positions(in: deployment.endpoints),
            visits: await Admission.look(at: deployment, findsLocks: !yes))
        let refusal = yes || admission.doubts.isEmpty ? nil : confirm(admission)
        var faults = refusal == nil ? await admission.admit() : []
        let status = await Status(of: deployment)
        if refusal == nil, faults.isEmpty { faults = admission.chosen.compactMap { Self.fault(of: status.nodes[$0]) } }
        (refusal ?? faults).forEach(StandardError.say)
        if refusal == nil || json { try StandardOutput.write(status, json: json) }
        if refusal != nil { throw ExitCode(ExitStatus.notObtained) }
        guard faults.isEmpty, status.isAvailable else { throw ExitCode(ExitStatus.unavailable) }
    }

    private static func fault(of node: NodeRow) -> String? {
        if node.state == "votes" { return nil }
        return "\(node.node) still does not vote: it "
            + (node.reason ?? "restarted since, or this user may not read \(LockKey.admittedName); run admit again, or grant +get")
    }

    private func positions(in endpoints: [NodeEndpoint]) throws -> [Int] {
        guard !chosen.isEmpty else { return Array(endpoints.indices) }
        return try chosen.map { text in
            let wanted = try? NodeEndpoint(text.contains("://") ? text : "redis://\(text)")
            if let wanted, let position = endpoints.firstIndex(where: { $0.identity == wanted.identity }) { return position }
            throw CommandFailure(
                ExitStatus.usage, "\(wanted?.description ?? "an argument") is not one of the nodes; name one of these, or none for all:",
                endpoints.map(\.description).joined(separator: " "))
        }
    }

    /// Why nothing is admitted; nil if the user wants it all the same.
    private func confirm(_ admission: Admission) -> [String]? {
        let wait = admission.patience.map(\.countdown)
        guard Confirmation.isPossible else {
            let advice = wait.map { "wait \($0)" } ?? "do what redlock doctor says about those that were replicas"
            return admission.doubts + ["nothing was admitted; \(advice), or add --yes if the servers are new and replace no others"]
        }
        let question =
            "These signs say that locks were given before. Servers that restarted may have forgotten them, and can then give them to a "
            + "second holder." + (wait.map { " Without admission they vote in \($0)." } ?? "")
        let lines = (admission.doubts + [question]).flatMap { wrapped($0, width: Terminal.error.size.columns) }
        return Confirmation.ask(lines, for: "admit") ? nil : ["not confirmed; nothing was admitted"]
    }
}

/// Which servers to admit, and what speaks against it.
struct Admission: Sendable {
    let deployment: Deployment
    /// The nodes that the operator named, by their positions.
    let chosen: [Int]
    /// For each node, a lock that it has, if any.
    let visits: [Visit<String?>]

    /// Clients that hold locks come back to a server that restarted, and store their keys again. That takes them up to a second for the
    /// next try, and one to connect.
    private static let settling: Int64 = 3

    /// What is known of the servers that an admission would let vote, by their positions.
    private var candidates: [Int: NodeStanding] {
        chosen.reduce(into: [:]) { candidates, index in
            if visits[index].fault == nil, visits[index].standing?.quarantine != nil { candidates[index] = visits[index].standing }
        }
    }

    /// How long until the last of them votes without being admitted; nil if one never will, because it was a replica.
    var patience: Duration? {
        candidates.values.contains(where: \.identity.wasReplica) ? nil : candidates.values.compactMap(\.quarantine).max() ?? .zero
    }

    /// Signs that locks were given before these servers started. None of them is there when a deployment is new.
    var doubts: [String] {
        guard !candidates.isEmpty else { return [] }
        return zip(deployment.nodes, visits).compactMap { node, visit in
            switch visit.vote {
            case .failure(let fault): "\(node) may have locks, but cannot be asked: it \(fault.detail)"
            case .success(let lock?): "\(node) has locks, for example \(lock)"
            case .success(nil): visit.standing?.quarantine == nil ? "\(node) votes already, so locks may have been given" : nil
            }
        }
    }

    /// Leaves the marks, and says why some could not be left.
    func admit() async -> [String] {
        let answers = await OpenNodes(deployment).visit { node, _ throws(NodeFault) in
            // It names the process that was looked at: if another has taken its place since, nobody is admitted.
            guard let server = candidates[node.client.id.index]?.identity else { return }
            try await node.ask(AdmissionMark.command(admitting: server))
        }
        return chosen.compactMap { index in
            let fault = visits[index].fault ?? (candidates[index] == nil ? nil : answers[index].fault)
            return fault.map { "\(deployment.nodes[index]) was not admitted: it \($0.detail)" }
        }
    }

    static func look(at deployment: Deployment, findsLocks: Bool) async -> [Visit<String?>] {
        await OpenNodes(deployment).visit { node, standing throws(NodeFault) in
            guard findsLocks else { return nil }
            let missing = settling - standing.identity.uptimeSeconds
            if missing > 0 { try? await Task.sleep(for: .seconds(missing)) }
            return try await lock(on: node, prefix: Array(deployment.prefix.utf8))
        }
    }

    /// A lock that is still there after a moment. Older clients that wait for new servers leave keys, too, but take them back at once.
    ///
    /// Every client will count the server's votes. So it looks for locks with other prefixes too, as far as this user may see them.
    private static func lock(on node: VisitedNode, prefix: [UInt8]) async throws(NodeFault) -> String? {
        var scan = KeyScan(pattern: "*")
        while let keys = try await scan.next(from: node) {
            let before = try await values(of: keys, prefix, on: node)
            guard before.contains(where: { !$0.isEmpty }) else { continue }
            try? await Task.sleep(for: .milliseconds(100))
            let after = try await values(of: keys, prefix, on: node)
            if let index = keys.indices.first(where: { !before[$0].isEmpty && before[$0] == after[$0] }) {
                let key = keys[index]
                return Escaping.name(Escaping.text(key.starts(with: prefix) ? key.dropFirst(prefix.count) : key[...]))
            }
        }
        return nil
    }

    /// The beginning of each lock's value, and nothing for keys that are no locks. Under the prefix, every text is a lock. Elsewhere, only
    /// values that this library has written are.
    private static func values(of keys: [[UInt8]], _ prefix: [UInt8], on node: VisitedNode) async throws(NodeFault) -> [[UInt8]] {
        let replies = try await node.replies(to: keys.map { [Array("GETRANGE".utf8), $0] + ["0", "200"].words })
        return try zip(keys, replies).map { key, reply throws(NodeFault) in
            let isOwn = key.starts(with: prefix)
            if isOwn, case .error(let text) = reply, !text.hasPrefix("WRONGTYPE") { throw NodeFault(errorReply: text) }
            return if case .bulk(let value) = reply, isOwn || LockValue.isOurs(value) { value } else { [] }
        }
    }
}
