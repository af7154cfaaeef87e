import ArgumentParser
import Foundation
import Redlock
import RedlockCore
import RedlockNode
import TestSupport
import Testing

@testable import RedlockCLI

/// Parsing of configuration files and variables, and their error messages. No server is needed.
@Suite("The configuration file", .takesTurns)
struct ConfigurationFileTests {
    private static let directory = FileManager.default.temporaryDirectory

    private func read(_ text: String, _ environment: [String: String] = [:], path: String = "/etc/redlock.yaml") throws -> Settings {
        var settings = Settings()
        try ConfigurationReader(path: path, environment: environment).read(text, into: &settings)
        return settings
    }

    private func read(environment: [String: String]) throws -> Settings {
        var settings = Settings()
        try settings.read(environment: environment)
        return settings
    }

    @Test("nodes that fail over are the same from a file and from variables")
    func failover() throws {
        let urls = ["redis+sentinel://a,b:26380,c/locks", "redis://d", "redis://e?failover=5s"]
        let file = try read("nodes: ['\(urls.joined(separator: "', '"))']\nfailover: 20s")
        let variables = try read(environment: ["REDLOCK_NODES": urls.joined(separator: ","), "REDLOCK_FAILOVER": "20s"])
        for deployment in try [file.deployment(), variables.deployment()] {
            #expect(deployment.endpoints.map { $0.failover?.witnesses.count } == [3, 0, 0])
            #expect(deployment.endpoints.map { $0.failover?.delay?.wholeMilliseconds } == [nil, 20_000, 5000])
        }
        #expect(try read("nodes:\n  - redis+cluster://a,b,c").deployment().prefix == "{redlock}")
        let split = #expect(throws: ValidationError.self) { try read("nodes: [redis+cluster://a,b,c]") }
        #expect(split?.message.contains("write the URL in quotes") == true)
        let untagged = #expect(throws: ValidationError.self) { try read("nodes: ['redis+cluster://a,b,c']\nprefix: x").deployment() }
        #expect(untagged?.message.contains("hash tag") == true)
    }

    @Test("Sentinels have a login and TLS options of their own, for all nodes or for one")
    func sentinels() async throws {
        try await withTemporaryFolder { folder in
            try "filed\n".write(to: folder.appending(path: "secret"), atomically: true, encoding: .utf8)
            let yaml = """
                nodes:
                  - redis+sentinel://a,b,c/m
                  - url: redis+sentinel://a,b,c/n
                    sentinel: {user: own, password-env: OWN}
                sentinel: {password-file: secret, tls: {server-name: s.example}}
                """
            let deployment = try read(yaml, ["OWN": "exported"], path: folder.appending(path: "redlock.yaml").path).deployment()
            let sentinels = deployment.endpoints.map { $0.witnessEndpoints[0] }
            #expect(sentinels.map(\.credentials) == [.init(user: nil, password: "filed"), .init(user: "own", password: "exported")])
            #expect(sentinels.allSatisfy { $0.tlsServerName == "s.example" })
            #expect(deployment.endpoints.allSatisfy { $0.login == nil && $0.tls == nil })
            #expect(deployment.passwordVariables == ["OWN"])
        }
        #expect(UnknownVariables.warnings(about: ["REDLOCK_SENTINEL_PASSWORD": "x", "REDLOCK_SENTINEL_TLS_CA": "y"]).isEmpty)
    }

    @Test("YAML and JSON give the same settings, with passwords from the environment")
    func bothForms() throws {
        let yaml = """
            # the lock nodes
            nodes:
              - redis://10.0.0.1
              - url: redis://10.0.0.2:7000/3
                user: locks
                password-env: SECOND
              - redis://:of-its-own@10.0.0.3
            password-env: COMMON
            max-ttl: 30s
            prefix: "locks:"
            drift: 0.02
            quarantine: false
            timeout: 300ms
            attempt-timeout: 200ms
            """
        let json = """
            {
            \t"nodes": ["redis://10.0.0.1",
            \t\t{"url": "redis://10.0.0.2:7000/3", "user": "locks", "password-env": "SECOND"}, "redis://:of-its-own@10.0.0.3"],
            \t"password-env": "COMMON", "max-ttl": "30s", "prefix": "locks:", "drift": 0.02, "quarantine": false,
            \t"timeout": "300ms", "attempt-timeout": "200ms"
            }
            """
        let environment = ["COMMON": "s3cret", "SECOND": "a/b@c: %ü"]
        let file = try read(yaml, environment)
        #expect(
            file.logins == [
                "redis://10.0.0.1:6379 - s3cret", "redis://10.0.0.2:7000/3 locks a/b@c: %ü", "redis://10.0.0.3:6379 - of-its-own",
            ])
        let client = file.configuration
        #expect(client.maxTTL == .seconds(30) && client.keyPrefix == "locks:" && !client.quarantinesRestartedNodes)
        #expect(client.driftFactor == 0.02 && client.connection.timeout == .milliseconds(300))
        #expect(client.attemptTimeout == .milliseconds(200))
        let same = try read(json, environment)
        #expect(same.logins == file.logins && same.values == file.values)
    }

    @Test("TLS paths are relative to the file, and options in a URL take precedence")
    func tls() async throws {
        try await withTemporaryFolder { directory in
            for name in ["ca.pem", "own.pem"] { try Data("x".utf8).write(to: directory.appendingPathComponent(name)) }
            try Data("s3cret\n".utf8).write(to: directory.appendingPathComponent("password"))
            let file = try read(
                """
                tls: {ca: ca.pem, server-name: locks.internal, min-version: 1.3}
                password-file: password
                nodes: [rediss://a, "rediss://b?servername=b.internal"]
                """, path: directory.appendingPathComponent("redlock.yaml").path)
            #expect(file.logins == ["rediss://a:6379 - s3cret", "rediss://b:6379 - s3cret"])
            let tls = try file.deployment().endpoints.compactMap(\.tls)
            #expect(tls.map(\.serverName) == ["locks.internal", "b.internal"] && tls.allSatisfy { $0.oldestVersion == .tls13 })
            #expect(tls.allSatisfy { $0.caFile == directory.appendingPathComponent("ca.pem").path })
        }
    }

    @Test(
        "an error names the file, the line, the key and the remedy",
        arguments: [
            ("", "write at least"),
            ("- a", "yaml:1: the file is not a list of keys"),
            ("nodes: []", "write a line for each"),
            ("nodes: [http://a]", "yaml:1: nodes[0] cannot be used: it does not begin like the URL of a node: write redis://"),
            ("nodes:\n  - redis://a\n  - {user: x}", "yaml:3: nodes[1] has no url"),
            ("nodez: [redis://a]", "there is no key nodez in the file; write one of nodes,"),
            ("password: s3cret", "write password-env: NAME or password-file: PATH"),
            ("user: bob", "user has no password"),
            ("password-env: NOT_SET", "password-env names a variable that is not set; export it"),
            ("password-file: /dev/none", "password-file is /dev/none, which is not there"),
            ("password-file: s3cret", "password-file names no file"), ("s3cret: a", "there is an unknown key in the file"),
            ("password-env: A\npassword-file: b", "both there"),
            ("max-ttl: 60", "max-ttl cannot be used: write a number and a unit"),
            ("max-ttl: 25h", "max-ttl cannot be used: it must be 10ms to 24h"),
            ("drift: 1%", "drift cannot be used: write a number from 0 to 0.5"),
            ("drift: .nan", "drift cannot be used: write a number"),
            ("quarantine: perhaps", "quarantine cannot be used: write true or false"),
            ("tls: {ca: /dev/none.pem}", "tls.ca is /dev/none.pem"),
            ("tls: {server-name: x}\nnodes: [redis://a]", "yaml:2: nodes[0] cannot be used: it has no TLS, but TLS options are set"),
            ("tls: {min-version: 1.1}\nnodes: [rediss://a]", "write 1.2 or 1.3"),
            ("{\"prefix\": null}", "prefix is not a text; write it in quotes"), ("max-ttl: [1s]", "max-ttl is not one value"),
            ("a: [", "is neither YAML nor JSON"),
            ("max-ttl: 60s\nprefix: locks:", "yaml:2: a value with a colon needs quotes, as in  prefix: \"locks:\""),
            ("prefix: \"lo\\rcks:\"", "it has a control character in it; remove that"),
            ("drift: 0.1\ndrift: 0.2", "drift is there twice"),
            ("a: &x [*x]", "/etc/redlock.yaml"),
        ])
    func complains(text: String, hint: String) throws {
        let error = #expect(throws: ValidationError.self) { try read(text).deployment() }
        let message = error?.message ?? ""
        #expect(message.contains("/etc/redlock.yaml") && message.contains(hint), "\(message)")
        #expect(!message.contains("s3cret"))
    }

    @Test(
        "a value of the wrong type is refused, whatever the key",
        arguments: ["prefix", "user", "password-env", "password-file", "max-ttl", "timeout", "attempt-timeout", "drift", "quarantine"]
            + ["tls", "nodes"],
        ["null", "~", "", "7", "007", "2.5", "no", "2024-01-01", "[]", "[null]", "{}", "{a: b}", "{url: null}"])
    func wrongType(key: String, value: String) throws {
        let hasRightType = (key, value) == ("quarantine", "no") || (key, value) == ("tls", "{}")
        if hasRightType {
            #expect(throws: Never.self) { try read("\(key): \(value)", ["7": "s3cret", "no": "s3cret"]) }
        } else {
            #expect(throws: ValidationError.self) { try read("\(key): \(value)", ["7": "s3cret", "no": "s3cret"]) }
        }
    }

    @Test(
        "the error for an invalid URL gives a remedy and omits the password",
        arguments: [
            ("redis://user:s3cr3t@host:port", "cannot be used"), ("redis://:s3/cr3t@h", "write / as %2F"),
            ("redis://s3cr3t@h", "has no colon"),
            ("redis://::1", "write IPv6 in brackets"), ("redis://a:1;redis://b:1", "put a comma between two URLs"),
            ("http://a", "write redis://"),
        ])
    func wrongURL(url: String, hint: String) {
        let variable = #expect(throws: ValidationError.self) { try read(environment: ["REDLOCK_NODES": url]) }
        let file = #expect(throws: ValidationError.self) { try read("nodes: [\"\(url)\"]") }
        for message in [variable?.message ?? "", file?.message ?? ""] {
            #expect(message.contains(hint) && !message.contains("cr3t"), "\(message)")
        }
    }

    @Test(arguments: ["redis://a:1,redis://b:1", "redis://a/0, redis://b/0", "redis://:s3cr3t@a?throwaway=true,redis://:s3cr3t@b"])
    func `a list in place of one URL gets the remedy for its source`(list: String) {
        var settings = Settings()
        let option = #expect(throws: ValidationError.self) { try settings.setNodes([list], from: "--node") }
        #expect(option?.message == "node 1 in --node cannot be used: it has another :// in it: repeat --node for each URL")
        let file = #expect(throws: ValidationError.self) { try read("nodes: [\"\(list)\"]") }
        #expect(file?.message.hasSuffix("it is a list of URLs: make each a node of its own") == true)
    }

    @Test("environment variables give the same settings as a file, and errors name the variable")
    func environment() throws {
        let settings = try read(environment: [
            "REDLOCK_NODES": "rediss://a, rediss://b\nrediss://c", "REDLOCK_MAX_TTL": "30s", "REDLOCK_PREFIX": "locks:",
            "REDLOCK_DRIFT": "0.02",
            "REDLOCK_QUARANTINE": "false", "REDLOCK_TIMEOUT": "300ms", "REDLOCK_ATTEMPT_TIMEOUT": "200ms", "REDLOCK_TOKEN": "t",
            "REDLOCK_USER": "locks", "REDLOCK_PASSWORD": "s3cret", "REDLOCK_TLS_SERVER_NAME": "locks.internal",
        ])
        let file = try read(
            """
            {nodes: [rediss://a, rediss://b, rediss://c], max-ttl: 30s, prefix: "locks:", drift: 0.02, quarantine: false, timeout: 300ms,
            attempt-timeout: 200ms, user: locks, password-env: SECRET}
            """, ["SECRET": "s3cret"])
        #expect(settings.logins == file.logins && settings.values == file.values && settings.nodesSource == "REDLOCK_NODES")
        #expect(settings.logins.first == "rediss://a:6379 locks s3cret")
        #expect(try settings.deployment().endpoints[0].tls?.serverName == "locks.internal")
        let empty = try read(environment: ["REDLOCK_NODES": " ", "REDLOCK_MAX_TTL": "", "REDLOCK_PASSWORD": ""])
        #expect(
            empty.nodes == nil && empty.values.isEmpty
                && empty.common.allSatisfy { $0.access.servers.password == nil && $0.access.servers.tls == nil })
        let error = #expect(throws: ValidationError.self) { try read(environment: ["REDLOCK_MAX_TTL": "60"]) }
        #expect(error?.message.hasPrefix("REDLOCK_MAX_TTL cannot be used: write a number and a unit") == true)
        let twice = try read(environment: ["REDLOCK_NODES": "redis://a,redis://a:6379"])
        #expect(performing: { try twice.deployment() }, throws: { "\($0)".contains("same server") })
    }

    @Test("the line that is proposed for an empty file can be used as it stands")
    func proposedNodes() throws {
        let error = try #require(throws: ValidationError.self) { try read("") }
        let line = try #require(error.message.firstMatch(of: /write at least: +(.*)/)).1
        #expect(try read(String(line)).deployment().endpoints.count == 3)
    }

    @Test("a boolean may be 0 or 1, as for services", arguments: [("0", false), ("1", true)])
    func numericBoolean(text: String, value: Bool) throws {
        #expect(try read(environment: ["REDLOCK_FENCING": text]).configuration.fencing == value)
        #expect(try read("fencing: \(text)").configuration.fencing == value)
    }

    @Test("a line break or a byte-order mark around a password is ignored", arguments: ["s3cret\n", "s3cret\r\n", "\u{FEFF}s3cret"])
    func password(text: String) throws {
        let deployment = try read(environment: ["REDLOCK_NODES": "redis://a", "REDLOCK_PASSWORD": text]).deployment()
        #expect(deployment.endpoints[0].credentials?.password == "s3cret")
    }

    /// Covers files as Windows saves them, and variables as `docker --env-file` passes them.
    @Test("byte order marks, UTF-16, quotes and line endings do not change the key prefix")
    func environment() async throws {
        let yaml = "nodes: [redis://127.0.0.1:1]\nprefix: 'locks:'\n"
        try await withTemporaryFolder { directory in
            let file = directory.appendingPathComponent("redlock.yaml")
            let utf16 = try #require(("\u{FEFF}" + yaml).data(using: .utf16LittleEndian))
            for data in [Data(("\u{FEFF}" + yaml).utf8), Data(yaml.replacing("\n", with: "\r\n").utf8), utf16] {
                try data.write(to: file)
                var settings = Settings()
                try ConfigurationReader(path: file.path, environment: [:]).read(into: &settings)
                #expect(settings.configuration.keyPrefix == "locks:" && settings.nodes?.count == 1)
            }
        }
        for prefix in ["locks:\r", "\"locks:\"", "'locks:'\r", " locks: ", "\u{FEFF}locks:"] {
            #expect(try read(environment: ["REDLOCK_PREFIX": prefix]).configuration.keyPrefix == "locks:")
        }
        #expect(try read(environment: ["REDLOCK_PREFIX": "\"\""]).configuration.keyPrefix == "")
    }

    @Test("a misspelt variable gets a warning and a suggestion, but the service variables of Kubernetes do not")
    func unknownVariables() async throws {
        let kubernetes = [
            "REDLOCK_SERVICE_HOST", "REDLOCK_SERVICE_PORT", "REDLOCK_SERVICE_PORT_REDIS", "REDLOCK_PORT", "REDLOCK_PORT_6379_TCP",
            "REDLOCK_PORT_6379_TCP_PROTO", "REDLOCK_PORT_6379_TCP_PORT", "REDLOCK_PORT_6379_TCP_ADDR", "REDLOCK_NODES_SERVICE_HOST",
        ]
        let known = ["REDLOCK_NODES", "REDLOCK_TLS_SERVER_NAME", "REDLOCK_MAX_TTL", "REDLOCK_TOKEN", "REDLOCK_SLOT", "REDLOCKSMITH"]
        func warnings(_ names: [String]) -> [String] {
            UnknownVariables.warnings(about: Dictionary(uniqueKeysWithValues: names.map { ($0, "x") }))
        }
        #expect(warnings(kubernetes + known).isEmpty)
        #expect(
            warnings(["REDLOCK_PREFX", "REDLOCK_COLOUR"]) == [
                "REDLOCK_COLOUR is ignored, because there is no such setting",
                "REDLOCK_PREFX is ignored, because there is no such setting; did you mean REDLOCK_PREFIX?",
            ])
        let result = try await Program(variables: ["REDLOCK_PREFX": "locks:"])("status")
        #expect(result.errors.hasPrefix("redlock: REDLOCK_PREFX is ignored"), "\(result)")
    }

    @Test("a variable for the password's file leads to the key")
    func passwordFileVariable() {
        let warnings = UnknownVariables.warnings(about: ["REDLOCK_PASSWORD_FILE": "/run/secret"])
        #expect(warnings.count == 1 && warnings[0].hasSuffix("write password-file in the file for --config"), "\(warnings)")
    }

    @Test("run rejects a name that ends with a carriage return, because it would be a different lock")
    func nameWithLineEnd() async throws {
        let result = try await Program(nodes: [LoopbackServer.refusing])("run", "job\r", "--", "true")
        #expect(result.status == 64 && result.errors.contains("ends with a line end"), "\(result)")
    }

    @Test("an option wins over --config, that over the environment, and that over REDLOCK_CONFIG")
    func precedence() async throws {
        let file = Self.directory.appendingPathComponent("redlock-\(UUID().uuidString).yaml")
        defer { try? FileManager.default.removeItem(at: file) }
        let node = LoopbackServer.refusing
        try Data("nodes: [\(node)]\nprefix: 'file:'\n".utf8).write(to: file)
        /// The node and the key that `inspect` uses. Only `run` rejects a name that ends with a carriage return.
        func used(_ options: [String], _ variables: [String: String]) async throws -> [String?] {
            let program = Program(nodes: ["\(node)/8"], variables: variables)
            let result = try await program.start(["inspect", "--json", "job\r"] + options).end
            return [result["locks.0.nodes.0.node"], result["locks.0.key"]]
        }
        #expect(try await used([], ["REDLOCK_CONFIG": file.path]) == ["\(node)/8", "file:job\r"])
        let config = ["--config", file.path]
        #expect(try await used(config, ["REDLOCK_PREFIX": "variable:"]) == [node, "file:job\r"])
        #expect(try await used(config + ["--node", "\(node)/9", "--prefix", "option:"], [:]) == ["\(node)/9", "option:job\r"])
    }

    @Test(
        "a missing file, a folder and an endless file are rejected",
        arguments: [("/none.yaml", "No such file"), ("/", "Is a directory"), ("/dev/zero", "than 1 MiB")])
    func unreadable(path: String, hint: String) {
        var settings = Settings()
        let error = #expect(throws: ValidationError.self) { try ConfigurationReader(path: path, environment: [:]).read(into: &settings) }
        #expect(error?.message.contains(hint) == true)
    }
}

extension Settings {
    /// Each node with its user and password.
    fileprivate var logins: [String] {
        ((try? deployment())?.endpoints ?? []).map { "\($0) \($0.credentials?.user ?? "-") \($0.credentials?.password ?? "-")" }
    }
}
