import TestSupport
import Testing

@testable import RedlockNode

/// Which login and TLS options a URL gives to its Sentinels, and how advice spells them.
@Suite(.takesTurns) struct SentinelAccessTests {
    private func sentinel(of url: String) throws -> NodeEndpoint { try #require(NodeEndpoint(url).witnessEndpoints.last) }

    @Test func `Sentinels without settings of their own have all of the servers' TLS options, but never their login`() throws {
        let sentinel = try sentinel(of: "rediss+sentinel://:pw@a,b,c/m?ca=/ca&servername=n&ssl_check_hostname=false")
        #expect(sentinel.login == nil && sentinel.failover == nil)
        #expect(sentinel.tls?.caFile == "/ca" && sentinel.tlsServerName == "n" && sentinel.tls?.verification == .authorityOnly)
    }

    @Test func `Sentinels with a setting of their own inherit only the files and the version`() throws {
        let servers = "rediss+sentinel://a,b,c/m?ca=/ca&cert=/c&key=/k&tls=1.3&servername=n&insecure=true"
        let inheriting = try sentinel(of: servers + "&sentinel_tls=true")
        #expect(inheriting.tls?.caFile == "/ca" && inheriting.tls?.keyFile == "/k" && inheriting.tls?.oldestVersion == .tls13)
        #expect(inheriting.tlsServerName == "c" && inheriting.tls?.verification == .full)
        let own = try sentinel(of: servers + "&sentinel_ca=/other&sentinel_servername=S")
        #expect(own.tls?.caFile == "/other" && own.tlsServerName == "s")
    }

    @Test func `the weaker verification of the two sides is reported`() throws {
        let node = try NodeEndpoint("rediss+sentinel://a,b,c/m?ssl_check_hostname=false&sentinel_insecure=true")
        #expect(node.verificationWarning?.risk.hasPrefix("has a Sentinel that is used without verifying its certificate,") == true)
    }

    @Test func `either side can do without TLS`() throws {
        #expect(try sentinel(of: "rediss+sentinel://a,b,c/m?sentinel_tls=false").tls == nil)
        let node = try NodeEndpoint("redis+sentinel://a,b,c/m?sentinel_ca=/ca")
        #expect(node.server(at: node.address, asWitness: false).tls == nil)
        #expect(node.server(at: node.address, asWitness: true).tls?.caFile == "/ca")
    }

    @Test func `common settings neither replace the URL's, nor are dropped in silence`() throws {
        var common = NodeEndpoint.TLSOptions()
        common.caFile = "/common"
        let login = NodeEndpoint.Login.credentials(.init(user: nil, password: "common"))
        let own = try NodeEndpoint("redis+sentinel://a,b,c/m?sentinel_password=own&sentinel_ca=/own")
        let sentinel = try own.completingSentinels(login: login, tls: common).witnessEndpoints[0]
        #expect(sentinel.credentials?.password == "own" && sentinel.tls?.caFile == "/own")
        let plain = try NodeEndpoint("rediss+sentinel://a,b,c/m?sentinel_tls=false")
        #expect(throws: NodeEndpointError.sentinelsWithoutTLS) { try plain.completingSentinels(login: nil, tls: common) }
    }

    @Test func `a weakened verification of the Sentinels is warned of`() throws {
        let warning = try #require(NodeEndpoint("redis+sentinel://a,b,c/m?sentinel_insecure=true").verificationWarning)
        #expect(warning.risk.hasPrefix("has a Sentinel that") && warning.remedy.contains("?sentinel_ca=FILE"))
    }

    @Test func `a name for the servers leaves the Sentinels' check as it is`() throws {
        let parameters = try ["", "?servername=old", "?sentinel_tls=false"].map {
            try NodeEndpoint("rediss+sentinel://a,b,c/m\($0)").spelling.serverName("NAME")
        }
        #expect(parameters == ["?servername=NAME&sentinel_tls=true", "?servername=NAME&sentinel_servername=old", "?servername=NAME"])
    }

    @Test(
        arguments: [
            ("rediss://h", "NOAUTH", "rediss://:PASSWORD@host"), ("unix:///s", "NOAUTH", "redis+unix://:PASSWORD@/path"),
            ("rediss+cluster://a,b,c", "NOAUTH", "rediss+cluster://:PASSWORD@host"),
            ("rediss://h", "MOVED 1 h:1", "write rediss+cluster://"), ("rediss://h", "CROSSSLOT", "write rediss+cluster://"),
            ("redis+cluster://a,b,c", "MOVED 1 h:1", "looks for the new owner"),
            ("redis+sentinel://a,b,c/m", "READONLY", "looks for the new primary"),
            ("redis://h?failover=1s", "READONLY", "the endpoint for readers"),
            ("redis+sentinel://a,b,c/m", "NOREPLICAS", "start a replica"),
        ] as [(String, String, String)])
    func `the advice on an error reply fits the URL`(url: String, reply: String, advice: String) throws {
        #expect(NodeFault(errorReply: reply, of: try NodeEndpoint(url).spelling).detail.contains(advice))
    }

    @Test func `Azure's connection string leads to a URL that fails over`() throws {
        let error = try #require(NodeEndpointTests.error("h:6380,password=k,ssl=True"))
        let advised = try #require(error.description.firstMatch(of: /rediss:\/\/[^ ,]+/))
        #expect(try NodeEndpoint(String(advised.output)).failover != nil)
    }

    @Test func `a URL accepts the warnings that it names`() throws {
        let node = try NodeEndpoint("redis://h?accept=hidden-eviction+unknown-uptime").completed(login: nil, tls: nil)
        #expect(node.acceptedWarnings == [.hiddenEviction, .unknownUptime])
        #expect(NodeEndpointTests.error("redis://h?accept=all")?.description.contains("hidden-replication") == true)
    }
}
