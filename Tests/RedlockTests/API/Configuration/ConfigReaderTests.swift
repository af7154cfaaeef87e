#if Services || Configuration
import Configuration
import RedlockCore
import RedlockNode
import TestSupport
import Testing

@testable import Redlock

/// The settings of a service, from its own configuration.
@Suite(.takesTurns) struct ConfigReaderTests {
    private func read(_ values: [AbsoluteConfigKey: ConfigValue]) throws(RedlockError) -> RedlockConfiguration {
        try RedlockConfiguration(configReader: ConfigReader(provider: InMemoryProvider(values: values)))
    }

    private func list(_ texts: String...) -> ConfigValue { ConfigValue(.stringArray(texts), isSecret: false) }

    @Test func `Sentinels have keys of their own`() throws {
        let variables = [
            "REDLOCK_NODES": "redis+sentinel://a,b,c/m", "REDLOCK_SENTINEL_USER": "u", "REDLOCK_SENTINEL_PASSWORD": "s3cret",
            "REDLOCK_SENTINEL_TLS_CA": "/ca.pem",
        ]
        let reader = ConfigReader(provider: EnvironmentVariablesProvider(environmentVariables: variables)).scoped(to: "redlock")
        let node = try RedlockConfiguration(configReader: reader).nodes[0].endpoint.get()
        let sentinel = node.witnessEndpoints[0]
        #expect(node.login == nil && node.tls == nil)
        #expect(sentinel.credentials == .init(user: "u", password: "s3cret") && sentinel.tls?.caFile == "/ca.pem")
    }

    @Test func `no error repeats a secret that is in the wrong setting`() {
        let files = ["tls.ca", "tls.cert", "tls.min-version", "nodes"]
        for name in Setting.all.filter({ !$0.isText }).map(\.name) + files {
            var variables = [
                "REDLOCK_NODES": "rediss://127.0.0.1:1?insecure=true", "REDLOCK_TLS_CERT": "s3cret", "REDLOCK_TLS_KEY": "s3cret",
            ]
            variables[Setting.variable(name)] = "s3cret"
            let reader = ConfigReader(provider: EnvironmentVariablesProvider(environmentVariables: variables)).scoped(to: "redlock")
            let error = #expect(throws: RedlockError.self) { try Redlock(configuration: RedlockConfiguration(configReader: reader)) }
            #expect(error?.debugDescription.contains("s3cret") == false, "\(name)")
        }
    }

    @Test func `the variables are those of the command`() throws {
        var variables = [
            "REDLOCK_NODES": "rediss://a, rediss://own:login@b\nrediss://c", "REDLOCK_USER": "locks", "REDLOCK_PASSWORD": "s3cret",
        ]
        variables["REDLOCK_TLS_CA"] = "/ca.pem"
        let values = [
            "max-ttl": "30s", "prefix": "locks:", "drift": "0.02", "quarantine": "off", "timeout": "300ms", "attempt-timeout": "200ms",
            "waiting": "0s", "waiting-for-nodes": "1s", "wait-for-release": "false", "wait-through-shutdown": "yes", "fencing": "false",
            "scripts": "no",
            "holder-name": "billing", "lanes": "2", "failover": "20s",
        ]
        for setting in Setting.all { variables[Setting.variable(setting.name)] = try #require(values[setting.name] as String?) }
        let reader = ConfigReader(provider: EnvironmentVariablesProvider(environmentVariables: variables)).scoped(to: "redlock")
        let client = try RedlockConfiguration(configReader: reader)

        let endpoints = try client.nodes.map { try $0.endpoint.get() }
        #expect(endpoints.map(\.description) == ["rediss://a:6379", "rediss://b:6379", "rediss://c:6379"])
        #expect(endpoints.map(\.credentials?.password) == ["s3cret", "login", "s3cret"])
        #expect(endpoints.map(\.tls?.caFile) == ["/ca.pem", "/ca.pem", "/ca.pem"])
        #expect(client.maxTTL == .seconds(30) && client.keyPrefix == "locks:" && client.driftFactor == 0.02)
        #expect(!client.quarantinesRestartedNodes && client.connection.timeout == .milliseconds(300))
        #expect(
            client.attemptTimeout == .milliseconds(200) && client.waiting == .zero && client.waitingForNodes == .seconds(1)
                && !client.fencing && !client.usesScripts)
        #expect(client.holderName == "billing" && client.lanes == 2 && !client.waitsForRelease && client.waitsThroughShutdown)
        #expect(client.failover == .seconds(20))
    }

    @Test func `the failover setting reaches the nodes, and the commas between Sentinels do not split their URL`() throws {
        let variables = ["NODES": "redis+sentinel://s1,s2,s3/locks,redis://a, redis://b?failover=5s", "FAILOVER": "20s"]
        let reader = ConfigReader(provider: EnvironmentVariablesProvider(environmentVariables: variables))
        let endpoints = try ValidatedConfiguration(try RedlockConfiguration(configReader: reader)).endpoints
        #expect(endpoints.map(\.failover?.witnesses.count) == [3, 0, 0])
        #expect(endpoints.map(\.failover?.delay) == [nil, .seconds(20), .seconds(5)])
    }

    @Test(arguments: [("", "\r"), ("\"", "\""), ("'", "'"), ("\u{FEFF}", "\r\n"), (" \"", "\" \n")])
    func `what editors, Windows and docker leave around a value is ignored`(before: String, after: String) throws {
        let plain = [
            "REDLOCK_NODES": "rediss://a,rediss://b", "REDLOCK_PREFIX": "locks:", "REDLOCK_MAX_TTL": "30s", "REDLOCK_USER": "locks",
            "REDLOCK_PASSWORD": "s3cret", "REDLOCK_TLS_CA": "/ca.pem", "REDLOCK_FENCING": "false", "REDLOCK_HOLDER_NAME": "",
        ]
        // Quotes can belong to a password.
        let variables = plain.mapValues { before + $0 + after }.merging(["REDLOCK_PASSWORD": "s3cret\r"]) { $1 }
        let reader = ConfigReader(provider: EnvironmentVariablesProvider(environmentVariables: variables)).scoped(to: "redlock")
        let client = try RedlockConfiguration(configReader: reader)
        let endpoints = try client.nodes.map { try $0.endpoint.get() }
        #expect(endpoints.map(\.description) == ["rediss://a:6379", "rediss://b:6379"])
        #expect(endpoints[0].credentials == .init(user: "locks", password: "s3cret") && endpoints[0].tls?.caFile == "/ca.pem")
        #expect(client.keyPrefix == "locks:" && client.maxTTL == .seconds(30) && !client.fencing && client.holderName == .process())
    }

    @Test func `a value may have the type that a file gives it, and the others keep their defaults`() throws {
        let client = try read(["nodes": list("redis://a"), "lanes": 3, "drift": 0.05, "fencing": false])
        #expect(client.lanes == 3 && client.driftFactor == 0.05 && !client.fencing)
        #expect(client.maxTTL == .seconds(60) && client.holderName == .process())
    }

    @Test func `what cannot be used is an error, with its key, and never a default`() {
        let bad: [([AbsoluteConfigKey: ConfigValue], String)] = [
            ([:], "set the key nodes"), (["nodes": list("redis://a", "http://b")], "node 2"),
            (["nodes": list("redis://a"), "user": "u"], "user is"),
            (["nodes": list("redis://a"), "password-file": "/p"], "password-file is"),
            (["nodes": list("redis://a"), "tls.ca": "/c"], "has no TLS"),
            (["nodes": list("redis://a"), "max-ttl": 60], "max-ttl in the configuration cannot be used: write a number and a unit"),
            (["nodes": list("redis://a"), "lanes": list("1", "2")], "lanes in the configuration cannot be used"),
            (["nodes": list("redis://a"), "prefix": "lo\rcks:"], "it has a control character in it; remove that"),
            (["nodes": list("redis://a"), "prefix": "shop:  # as in the service"], "prefix in the configuration has a comment"),
            (["nodes": list("redis://a"), "user": "u # ours", "password": "p"], "user in the configuration has a comment"),
            (["nodes": list("redis://a"), "failover": "2h"], "0s to 1h"),
            (["nodes": list("redis://a"), "quarantine": 2], "write true or false"),
            (["nodes": list("rediss://a"), "tls.min-version": 1.1], "write 1.2 or 1.3"),
        ]
        for (values, hint) in bad {
            let error = #expect(throws: RedlockError.self) { try read(values) }
            #expect(error?.code == .invalidConfiguration && error?.message.contains(hint) == true, "\(error?.message ?? "")")
        }
    }
}
#endif
