import RedlockCore
import RedlockNode
import TestSupport
import Testing

@testable import Redlock

/// Invalid settings and arguments are rejected early, with an error that names the remedy.
@Suite(.takesTurns) struct ConfigurationTests {
    private static let nodes = ["redis://a", "redis://b", "redis://c"]

    private func message(_ change: (inout RedlockConfiguration) -> Void) -> String? {
        var configuration = RedlockConfiguration(nodes: Self.nodes)
        change(&configuration)
        do throws(RedlockError) {
            _ = try ValidatedConfiguration(configuration)
            return nil
        } catch {
            #expect(error.code == .invalidConfiguration)
            return error.message
        }
    }

    @Test func `a dead connection is replaced after a quarter of an attempt`() throws {
        let configuration = try ValidatedConfiguration(RedlockConfiguration(nodes: Self.nodes))
        #expect(configuration.client.replacementTimeout == configuration.attemptTimeout / 4)
    }

    @Test func `the defaults are accepted`() {
        #expect(message { _ in } == nil)
    }

    @Test func `no nodes, too many nodes, and a node given twice are refused`() {
        #expect(message { $0.nodes = [] }?.contains("no nodes") == true)
        #expect(message { $0.nodes = (0..<33).map { "redis://n\($0)" } }?.contains("at most 32") == true)
        #expect(
            message { $0.nodes = ["redis://a", "redis://b", "redis://A:6379/3"] }?.contains("nodes 1 and 3 are the same server") == true)
    }

    @Test func `a bad URL is named by its position and keeps its password to itself`() {
        let text = message { $0.nodes = ["redis://a", "redis://:s3cr3t@b:99999"] }
        #expect(text?.contains("node 2") == true)
        #expect(text?.contains("s3cr3t") == false)
    }

    @Test func `without scripts, everything that needs them is refused, and says what to do`() throws {
        #expect(message { $0.usesScripts = false }?.contains("a fencing token needs scripts, but usesScripts is false") == true)
        var configuration = RedlockConfiguration(nodes: Self.nodes)
        configuration.usesScripts = false
        configuration.fencing = false
        configuration.keyPrefix = "locks:"
        let validated = try ValidatedConfiguration(configuration)
        #expect(!validated.client.usesScripts && validated.client.keyPrefix == "locks:")

        func parameters(_ mode: LockMode = .exclusive, _ options: LeaseOptions = .extending) throws(RedlockError) -> LeaseParameters {
            let request = LockRequest(resource: "a", key: LockKey("locks:a"), mode: mode, ttl: .seconds(10), options: options)
            return try validated.leaseParameters(request, startedAt: Instant(nanoseconds: 0), giveUpAt: Instant(nanoseconds: 1_000_000_000))
        }
        #expect(try parameters().waits && !parameters().queues && !parameters().fencing)
        #expect(throws: RedlockError.self) { try parameters(.shared) }
        #expect(throws: RedlockError.self) { try parameters(.exclusive, LeaseOptions(extendsItself: true, fencing: true)) }

        // The ttl on the nodes is always the same.
        #expect(try validated.ttl(.seconds(10), extending: .seconds(10)) == .seconds(10))
        #expect(try validated.ttl(.seconds(5), extending: .seconds(10)) == .seconds(10))
        #expect(throws: RedlockError.self) { try validated.ttl(.seconds(11), extending: .seconds(10)) }
    }

    @Test func `a node made from its parts is the node of the URL that says the same`() throws {
        typealias Node = RedlockConfiguration.Node
        let pairs: [(Node, Node)] = [
            (.init(host: "Lock1.Internal"), "redis://lock1.internal"),
            (.init(host: "fe80::A%eth0", port: 7000, database: 2), "redis://[fe80::a%25eth0]:7000/2"),
            (.init(host: "10.0.0.1", authentication: .password("p", username: "u"), tls: .files()), "rediss://u:p@10.0.0.1"),
            (.init(unixDomainSocketPath: "/run/redis.sock", database: 1), "redis+unix:///run/redis.sock?db=1"),
        ]
        for (typed, url) in pairs {
            let (typed, url) = (try typed.endpoint.get(), try url.endpoint.get())
            #expect(typed.address == url.address && typed.database == url.database && (typed.tls == nil) == (url.tls == nil))
            #expect(typed.credentials?.user == url.credentials?.user && typed.credentials?.password == url.credentials?.password)
        }
        #expect(message { $0.nodes = [.init(host: "a"), "redis://A"] }?.contains("nodes 1 and 2 are the same server") == true)
    }

    @Test func `a node made from impossible parts is refused, with its position`() {
        let bad: [(RedlockConfiguration.Node, String)] = [
            (.init(host: "a:6379"), "the host is not a host name or an IP address"), (.init(host: ""), "the host is not"),
            (.init(host: "[::1]"), "IPv6 without brackets"), (.init(host: "10.0.0.256"), "the host is not"),
            (.init(host: "a", port: 0), "the port is not between"), (.init(host: "a", port: 65536), "the port is not between"),
            (.init(host: "a", database: -1), "the database is not between"),
            (.init(host: "a", tls: .files(serverName: "10.0.0.1")), "is not a host name"),
            (.init(unixDomainSocketPath: "redis.sock"), "the path is not the full path of a socket"),
            (.init(unixDomainSocketPath: "/" + String(repeating: "s", count: 200)), "at most 103 bytes"),
        ]
        for (node, hint) in bad {
            let text = message { $0.nodes = ["redis://b", node] }
            #expect(text?.hasPrefix("node 2 cannot be used: ") == true && text?.contains(hint) == true, "\(text ?? "accepted")")
        }
    }

    @Test func `a login can be set on a node from a URL, and is never shown`() throws {
        var node: RedlockConfiguration.Node = "redis://old:secret@a"
        node.authentication = .password("hunter2", username: "alice")
        #expect(try node.endpoint.get().credentials?.password == "hunter2")
        var dumped = ""
        dump(node, to: &dumped)
        dump(RedlockConfiguration.Credentials(username: "alice", password: "hunter2"), to: &dumped)
        #expect(!(dumped + "\(node)").contains("hunter2") && !dumped.contains("alice"))
        node.authentication = nil
        #expect(try node.endpoint.get().credentials == nil)
    }

    @Test func `impossible values are refused`() {
        #expect(message { $0.driftFactor = .nan } != nil)
        #expect(message { $0.driftFactor = -0.01 } != nil)
        #expect(message { $0.driftFactor = 0.9 } != nil)
        #expect(message { $0.maxTTL = .milliseconds(1) } != nil)
        #expect(message { $0.maxTTL = .seconds(1_000_000_000) } != nil)
        #expect(message { $0.waiting = .seconds(-1) } != nil)
        #expect(message { $0.waitingForNodes = .seconds(-1) } != nil)
        #expect(message { $0.attemptTimeout = .zero } != nil)
        #expect(message { $0.backoff.base = .seconds(1) } != nil)
        #expect(message { $0.connection.reconnect.cap = .zero } != nil)
        #expect(message { $0.lanes = 0 } != nil)
        #expect(message { $0.connection.requestLimit = 0 } != nil)
        #expect(message { $0.connection.clientName = "two words" } != nil)
        #expect(message { $0.keyPrefix = String(repeating: "x", count: 2000) } != nil)
    }

    @Test func `a prefix that a variable or a file would not give is refused, and every other one stays as it is`() throws {
        for prefix in ["locks:\r", "locks:\r\n", "\u{FEFF}locks:", "\"locks:\"", "'locks:'", "locks: ", "lo\u{0}cks:"] {
            #expect(message { $0.keyPrefix = prefix }?.hasPrefix("keyPrefix has ") == true, "\(prefix.debugDescription)")
        }
        for prefix in ["", "locks:", "my app:", "{locks}", "locks\"", "'s", "\"a\"b", "gesperrt/é🔒"] {
            #expect(message { $0.keyPrefix = prefix } == nil)
            var read = RedlockConfiguration(nodes: [])
            try Setting.all.first { $0.name == "prefix" }?.read(prefix, &read)
            #expect(read.keyPrefix == prefix)
        }
    }

    @Test func `a ttl is checked against the floor, maxTTL and drift`() throws {
        let configuration = try ValidatedConfiguration(RedlockConfiguration(nodes: Self.nodes))
        for ttl: Duration in [.zero, .seconds(-5), .milliseconds(9), .seconds(61), .seconds(Int64.max)] {
            #expect(throws: RedlockError.self) { try configuration.ttl(ttl) }
        }
        #expect(try configuration.ttl(.milliseconds(10)) == .milliseconds(10))
        #expect(try configuration.ttl(.microseconds(10_999)) == .milliseconds(10))
    }

    private func parameters(_ ttl: Duration, _ options: LeaseOptions, _ mode: LockMode = .exclusive) throws -> LeaseParameters {
        try ValidatedConfiguration(RedlockConfiguration(nodes: Self.nodes)).leaseParameters(
            LockRequest(resource: "r", key: LockKey("r"), mode: mode, ttl: ttl, options: options), startedAt: Instant(nanoseconds: 0),
            giveUpAt: nil)
    }

    @Test func `a safety margin must leave some of the validity`() throws {
        #expect(throws: RedlockError.self) { try parameters(.seconds(1), LeaseOptions(extendsItself: true, safetyMargin: .seconds(1))) }
        let usual = try parameters(.seconds(10), .extending)
        #expect(usual.safetyMargin == .seconds(1) && usual.autoExtension != nil && usual.fencing)
    }

    @Test func `a shared lock has no fencing token`() throws {
        #expect(try !parameters(.seconds(1), LeaseOptions(extendsItself: true, fencing: true), .shared).fencing)
    }

    @Test func `the nodes keep a lock for as long as it has to stay taken`() throws {
        #expect(try parameters(.seconds(1), LeaseOptions(extendsItself: false, atLeast: .seconds(20))).ttl == .milliseconds(20_203))
        #expect(try parameters(.seconds(30), LeaseOptions(extendsItself: false, atLeast: .seconds(20))).ttl == .seconds(30))
        #expect(try parameters(.seconds(1), LeaseOptions(extendsItself: false, atLeast: .seconds(60))).ttl == .seconds(60))
        #expect(try parameters(.seconds(1), LeaseOptions(extendsItself: false, atLeast: .seconds(86_400))).ttl == .seconds(60))
        for atLeast: Duration in [.seconds(-1), .seconds(3_661 * 86_400), .seconds(Int64.max)] {
            #expect(throws: RedlockError.self) { try parameters(.seconds(1), LeaseOptions(extendsItself: false, atLeast: atLeast)) }
        }
    }

    @Test func `a resource name needs a valid length and must not be reserved`() throws {
        let configuration = try ValidatedConfiguration(RedlockConfiguration(nodes: Self.nodes))
        for resource in ["", String(repeating: "k", count: 65_537), "redlock.fence:orders", "redlock.line:orders", "redlock.broken:o"] {
            #expect(throws: RedlockError.self) { try configuration.key(resource) }
        }
        #expect(try configuration.key("Bestellungen/42 ✓").name == "Bestellungen/42 ✓")
    }

    @Test func `the quarantine is on, and lasts maxTTL and its drift`() throws {
        var configuration = RedlockConfiguration(nodes: Self.nodes)
        #expect(try ValidatedConfiguration(configuration).client.quarantine == .seconds(60) + .milliseconds(602))
        // A single node forgets locks like any other.
        configuration.nodes = ["redis://a"]
        #expect(try ValidatedConfiguration(configuration).client.quarantine == .seconds(60) + .milliseconds(602))
        configuration.quarantinesRestartedNodes = false
        #expect(try ValidatedConfiguration(configuration).client.quarantine == nil)
    }
}
