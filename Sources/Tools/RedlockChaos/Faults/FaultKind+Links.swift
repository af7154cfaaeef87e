import FaultyLinks
import NIOCore
import RedlockSimulation

/// Network faults, which the proxy between clients and nodes injects.
extension FaultKind {
    static let slow = FaultKind("slow", "delays all data to and from some nodes by up to 300 ms") { cluster, random in
        let nodes = cluster.someNodes(&random)
        let delay = random.between(5, 150)
        let jitter = random.between(0, 150)
        let condition = LinkCondition(delay: .milliseconds(delay), jitter: .milliseconds(jitter))
        return await cluster.worsen(condition, "\(delay) to \(delay + jitter) ms each way", nodes: nodes)
    }

    static let slice = FaultKind("slice", "delivers data to and from some nodes in small pieces") { cluster, random in
        let nodes = cluster.someNodes(&random)
        let slice = Int(random.between(1, 40))
        return await cluster.worsen(LinkCondition(slice: slice), "\(slice) bytes at a time", nodes: nodes)
    }

    static let partition = FaultKind(
        "partition", "partitions some clients from some nodes; delayed data arrives eventually"
    ) { cluster, random in
        let nodes = cluster.someNodes(1 + random.below(cluster.nodes - 1), &random)
        let clients = cluster.someClients(&random)
        return await cluster.worsen(LinkCondition(holdsRequests: true, holdsReplies: true), "cut off", nodes: nodes, clients: clients)
    }

    static let oneWay = FaultKind(
        "one-way", "blocks either the requests or the replies between some clients and some nodes"
    ) { cluster, random in
        let nodes = cluster.someNodes(&random)
        let clients = cluster.someClients(&random)
        let requests = random.chance(1, in: 2)
        let condition = LinkCondition(holdsRequests: requests, holdsReplies: !requests)
        return await cluster.worsen(condition, "\(requests ? "requests" : "replies") kept back", nodes: nodes, clients: clients)
    }

    /// Drops the handover notifications of some nodes, while the connections stay healthy.
    static let lostMessage = FaultKind(
        "lost-message", "drops all lock handover notifications from some nodes", needs: [.unencryptedLinks]
    ) { cluster, random in
        await cluster.worsen(LinkCondition(losesMessages: true), "messages lost", nodes: cluster.someNodes(&random))
    }

    /// Resets connections at arbitrary moments, so that clients cannot know which requests a node has executed.
    static let reset = FaultKind("reset", "resets the connections between some clients and some nodes, several times") { cluster, random in
        let nodes = cluster.someNodes(&random)
        let clients = cluster.someClients(&random)
        return .repeating("connections reset", every: random.between(20, 300), nodes: nodes, clients: clients) {
            for link in cluster.proxy.links(clients, nodes) { link.reset() }
        }
    }

    /// Silently drops the packets of existing connections, like a firewall that has lost its connection table.
    static let forget = FaultKind("forget", "silently drops all packets of existing connections, but lets new ones work") {
        cluster, random in
        let nodes = cluster.someNodes(&random)
        let clients = cluster.someClients(&random)
        for link in cluster.proxy.links(clients, nodes) { link.forget() }
        return Injection("connections forgotten", nodes: nodes, clients: clients)
    }
}
