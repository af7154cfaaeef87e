import RedlockCore
import RedlockNode
import TestSupport
import Testing

@testable import Redlock

/// The `failover` setting, the key prefix in a Cluster, and the settings that nodes with failover need.
@Suite(.takesTurns) struct FailoverConfigurationTests {
    private static let sentinel = "redis+sentinel://s1,s2,s3/locks"
    private static let cluster = "redis+cluster://n1,n2,n3"
    private static let failoverURLs = ["redis://a?failover=20s", sentinel, cluster]

    private func validated(
        _ urls: [String], _ change: (inout RedlockConfiguration) -> Void = { _ in }
    ) throws(RedlockError) -> ValidatedConfiguration {
        var configuration = RedlockConfiguration(nodes: urls)
        change(&configuration)
        return try ValidatedConfiguration(configuration)
    }

    private func refusal(_ urls: [String], _ change: (inout RedlockConfiguration) -> Void = { _ in }) throws -> String {
        let error = try #require(throws: RedlockError.self) { try validated(urls, change) }
        #expect(error.code == .invalidConfiguration)
        return error.message
    }

    @Test func `without the setting, a plain URL does not fail over`() throws {
        #expect(try validated(["redis://a", Self.sentinel]).endpoints.map { $0.failover != nil } == [false, true])
    }

    @Test func `the setting applies to nodes without a delay of their own and without three witnesses`() throws {
        let urls = ["redis://a", "redis://b?failover=5s", "redis+sentinel://s1,s2/locks", Self.sentinel]
        let endpoints = try validated(urls) { $0.failover = .seconds(20) }.endpoints
        #expect(endpoints.map(\.failover?.delay) == [.seconds(20), .seconds(5), .seconds(20), nil])
        #expect(endpoints.map(\.failover?.witnesses.count) == [0, 0, 2, 3])
    }

    @Test func `the setting is between zero and an hour`() throws {
        for delay in [Duration.zero, .seconds(3600)] {
            #expect(try validated(["redis://a"]) { $0.failover = delay }.endpoints[0].failover?.delay == Nanoseconds(delay))
        }
        for delay in [Duration.milliseconds(-1), .seconds(3601), .seconds(Int64.max)] {
            #expect(try refusal(["redis://a"]) { $0.failover = delay }.contains("it must be 0 s to 1 h"))
        }
    }

    @Test(arguments: ["redis+sentinel://s1,s2/locks", "redis+cluster://n1"])
    func `fewer than three witnesses need a delay`(url: String) throws {
        #expect(try refusal(["redis://a", url]).contains("node 2 lists fewer than 3 hosts"))
        #expect(try validated([url + "?failover=0s"]).endpoints[0].failover?.delay == .zero)
    }

    @Test(arguments: ["redis+sentinel://s1.invalid/locks", "redis+cluster://n1.invalid"])
    func `guarded storage with fewer than three witnesses needs a delay too`(url: String) async throws {
        let error = await #expect(throws: RedlockError.self) { try await RedisFencingGuard(url) }
        #expect(error?.code == .invalidConfiguration && error?.message.contains("lists fewer than 3 hosts") == true)
    }

    @Test func `Sentinels get their own login and TLS settings in code`() throws {
        var node = RedlockConfiguration.Node(
            sentinels: [("S1", 1), ("s2", 2), ("s3", 3)], primaryName: "locks", authentication: .password("data"),
            sentinelAuthentication: .password("old"), sentinelTLS: .files(authorities: "/ca.pem"))
        node.sentinelAuthentication = .password("new")
        let endpoint = try node.endpoint.get()
        #expect(node.description == "redis+sentinel://s1:1,s2:2,s3:3/locks" && endpoint.credentials?.password == "data")
        #expect(endpoint.witnessEndpoints.count { $0.credentials?.password == "new" && $0.tls?.caFile == "/ca.pem" } == 3)
        let encrypted = RedlockConfiguration.Node(sentinels: [("s1", 1), ("s2", 2), ("s3", 3)], primaryName: "locks", tls: .files())
        #expect(try encrypted.endpoint.get().witnessEndpoints.map { $0.tls != nil } == [true, true, true])
        #expect(throws: NodeEndpointError.self) { try RedlockConfiguration.Node(sentinels: [], primaryName: "locks").endpoint.get() }
    }

    @Test(arguments: failoverURLs)
    func `a node that fails over needs scripts and the quarantine`(url: String) throws {
        #expect(try refusal([url]) { $0.usesScripts = false }.contains("a failover-capable node needs scripts"))
        #expect(try refusal([url]) { $0.quarantinesRestartedNodes = false }.contains("needs the quarantine"))
    }

    @Test func `the key prefix has a default only if it is empty and all nodes are Clusters`() throws {
        #expect(try validated([Self.cluster]).client.keyPrefix == "{redlock}")
        #expect(try validated([Self.cluster, "redis+cluster://m1,m2,m3"]).settings.keyPrefix == "{redlock}")
        #expect(try validated([Self.sentinel]).client.keyPrefix == "")
        #expect(try refusal([Self.cluster, "redis://a"]).contains("a Cluster needs a hash tag in keyPrefix"))
    }

    @Test func `a key prefix for a Cluster must have a hash tag, and is then kept`() throws {
        for prefix in ["locks:", "{}", "{locks", "{}{locks}"] {
            #expect(try refusal([Self.cluster]) { $0.keyPrefix = prefix }.contains("a Cluster needs a hash tag in keyPrefix"))
        }
        #expect(try validated([Self.cluster, "redis://a"]) { $0.keyPrefix = "app:{locks}:" }.client.keyPrefix == "app:{locks}:")
    }

    @Test func `the same Sentinels in another order are the same node, unless they monitor another primary`() throws {
        #expect(try refusal([Self.sentinel, "redis+sentinel://s3,s1,s2/locks"]).contains("nodes 1 and 2 are the same server"))
        #expect(try validated([Self.sentinel, "redis+sentinel://s3,s1,s2/other"]).endpoints.count == 2)
    }
}
