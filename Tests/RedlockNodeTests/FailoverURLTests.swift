import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// The URLs of nodes that fail over. `NodeEndpointTests` has the malformed ones, and more tests of secrets.
@Suite(.takesTurns) struct FailoverURLTests {
    private static let samples = [
        "rediss://alice:s3cr3t@h.example:6380/1?failover=20s&tls=1.3",
        "redis+sentinel://:s3cr3t@s1,s2:26380,[::1]:7/locks/2?sentinel_username=bob&sentinel_password=s3cr3t",
        "rediss+sentinel://s1,10.0.0.2/a%2Fb?failover=1m&sentinel_password=s3cr3t&ca=/ca.pem",
        "redis+cluster://alice:s3cr3t@n1:7000,n2,[fe80::1%25eth0]/0",
    ]

    /// The name of the primary as bytes, because strings that compare equal can be different names; nil without Sentinels.
    private func primaryName(of endpoint: NodeEndpoint) -> [UInt8]? {
        if case .sentinel(_, let name, _)? = endpoint.failover?.discovery { Array(name.utf8) } else { nil }
    }

    private func expectDescriptionParsesAsSameNode(_ endpoint: NodeEndpoint, from url: String) throws {
        let again = try NodeEndpoint(endpoint.description)
        let comment: Comment = "\(url.debugDescription)"
        #expect(again.identity == endpoint.identity, comment)
        #expect(again.description == endpoint.description, comment)
        #expect(again.isCluster == endpoint.isCluster, comment)
        #expect(primaryName(of: again) == primaryName(of: endpoint), comment)
        #expect(again.failover?.witnesses ?? [] == endpoint.failover?.witnesses ?? [], comment)
    }

    @Test func `each scheme has its default port, and a delay is never assumed`() throws {
        let sentinel = try NodeEndpoint("redis+sentinel://a,B:1,[::1]/locks/3")
        #expect(sentinel.description == "redis+sentinel://a:26379,b:1,[::1]:26379/locks/3")
        #expect(sentinel.failover?.delay == nil)
        #expect(try NodeEndpoint("REDISS+Cluster://a,b:1/0").description == "rediss+cluster://a:6379,b:1")
        #expect(try NodeEndpoint("redis://a").failover == nil)
    }

    @Test(arguments: [("0s", 0), ("250ms", 250), ("1.5s", 1500), ("20s", 20_000), ("2m", 120_000), ("1h", 3_600_000)] as [(String, Int64)])
    func `a delay is a number with a unit`(text: String, milliseconds: Int64) throws {
        #expect(try NodeEndpoint("redis://a?failover=\(text)").failover?.delay == .milliseconds(milliseconds))
    }

    @Test(arguments: Fuzzing.seeds)
    func `a Sentinel URL gives back what was put into it`(seed: UInt64) throws {
        var random = Jitter(seed: seed)
        for _ in 0..<200 {
            let texts = (0..<4).map { _ in NodeEndpointTests.randomText(using: &random) }
            let escaped = texts.map { NodeEndpointTests.escaped($0, using: &random) }
            let ports = (0..<Int.random(in: 1...16, using: &random)).map { _ in Int.random(in: 1...65535, using: &random) }
            let hosts = ports.enumerated().map { "s\($0):\($1)" }.joined(separator: ",")
            let url =
                "redis+sentinel://:\(escaped[0])@\(hosts)/\(escaped[1])/7?sentinel_username=\(escaped[2])&sentinel_password=\(escaped[3])"
            let endpoint = try NodeEndpoint(url)
            guard case .sentinel(let sentinels, let name, _)? = endpoint.failover?.discovery else {
                Issue.record("\(url) has no Sentinels")
                continue
            }
            #expect(sentinels == ports.enumerated().map { .host("s\($0)", port: $1) })
            #expect(endpoint.credentials?.password == texts[0])
            #expect(name == texts[1])
            #expect(endpoint.witnessEndpoints[0].credentials == .init(user: texts[2], password: texts[3]))
            #expect(endpoint.database == 7)
            try expectDescriptionParsesAsSameNode(endpoint, from: url)
        }
    }

    @Test func `a slash in the primary's name is escaped even before a combining mark`() throws {
        #expect(try NodeEndpoint("redis+sentinel://a/x%2F%CC%81").description == "redis+sentinel://a:26379/x%2F%CC%81")
    }

    @Test(arguments: Fuzzing.seeds)
    func `the identity depends on the hosts and the primary's name, but not on their order`(seed: UInt64) throws {
        func identity(_ scheme: String, _ hosts: [String], _ path: String = "") throws -> [UInt8] {
            try NodeEndpoint("\(scheme)://\(hosts.joined(separator: ","))\(path)").identity
        }
        var random = Jitter(seed: seed)
        let pool = ["a", "a:1", "a:11", "ab", "b.example", "10.0.0.1", "10.0.0.1:2", "[::1]", "[::2]:3"]
        for _ in 0..<50 {
            let hosts = Array(pool.shuffled(using: &random).prefix(Int.random(in: 2...pool.count, using: &random)))
            let shuffled = hosts.shuffled(using: &random)
            #expect(try identity("redis+cluster", hosts) == identity("rediss+cluster", shuffled))
            #expect(try identity("redis+cluster", hosts) != identity("redis+cluster", Array(shuffled.dropLast())))
            #expect(try identity("redis+sentinel", hosts, "/m") == identity("redis+sentinel", shuffled, "/m/1"))
            #expect(try identity("redis+sentinel", hosts, "/m") != identity("redis+sentinel", shuffled, "/n"))
        }
    }

    @Test(arguments: Fuzzing.seeds)
    func `a damaged URL gives an error without the password, or a node whose description parses again`(seed: UInt64) throws {
        var random = Jitter(seed: seed)
        var accepted = 0
        var refused = 0
        for _ in 0..<2000 {
            let url = Fuzzing.mutated(random.pick(Self.samples), using: &random)
            if let error = NodeEndpointTests.error(url) {
                refused += 1
                #expect(!error.description.contains("s3cr3t"))
                continue
            }
            accepted += 1
            let endpoint = try NodeEndpoint(url)
            try expectDescriptionParsesAsSameNode(endpoint, from: url)
            // A mutation can move the secret into a host. While it is in the query, no rendering may show it.
            if url.contains("sentinel_password=s3cr3t"), url.ranges(of: "s3cr3t").count == 1 {
                #expect(!NodeEndpointTests.everyText(of: endpoint).joined().contains("s3cr3t"), "\(url.debugDescription)")
            }
        }
        #expect(accepted > 0)
        #expect(refused > 0)
    }
}
