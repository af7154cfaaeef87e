import NIOEmbedded
import RedlockNode
import TestSupport
import Testing

@Suite("NodeEndpoint", .takesTurns)
struct NodeEndpointTests {
    /// A valid URL, and the values that the parser must extract from it.
    struct Good: Sendable, CustomTestStringConvertible {
        let url: String
        let address: NodeEndpoint.Address
        var database = 0
        var user: String?
        var password: String?
        var isTLS = false
        var ca: String?
        var certificate: String?
        var key: String?
        var serverName: String?
        /// The description.
        let shown: String

        var testDescription: String { url.debugDescription }
    }

    /// A URL with a host, which is also what most of them differ in.
    static func host(
        _ url: String, _ host: String, _ port: Int = 6379, database: Int = 0, user: String? = nil, password: String? = nil,
        shown: String
    ) -> Good {
        Good(url: url, address: .host(host, port: port), database: database, user: user, password: password, shown: shown)
    }

    /// A host name of 253 bytes.
    static let longestName = String(repeating: String(repeating: "a", count: 62) + ".", count: 4) + "b"

    private static let hosts: [Good] = [
        host("redis://10.0.0.1", "10.0.0.1", shown: "redis://10.0.0.1:6379"),
        host("redis://10.0.0.1/", "10.0.0.1", shown: "redis://10.0.0.1:6379"),
        // What editors, Windows and `docker --env-file` leave around it.
        host("\u{FEFF}redis://h\r\n", "h", shown: "redis://h:6379"),
        host("\"redis://h/2\"\r", "h", database: 2, shown: "redis://h:6379/2"),
        host(" \u{201C}redis://h\u{201D}\u{A0}", "h", shown: "redis://h:6379"),
        host("redis://10.0.0.1:7000/2", "10.0.0.1", 7000, database: 2, shown: "redis://10.0.0.1:7000/2"),
        host("redis://255.255.255.255:65535", "255.255.255.255", 65535, shown: "redis://255.255.255.255:65535"),
        host("redis://h:1/0", "h", 1, shown: "redis://h:1"),
        host("redis://h:00001/007", "h", 1, database: 7, shown: "redis://h:1/7"),
        host("redis://h/2147483647", "h", database: 2_147_483_647, shown: "redis://h:6379/2147483647"),
        host("REDIS://Redis-1.Example.COM", "redis-1.example.com", shown: "redis://redis-1.example.com:6379"),
        host("valkey://h", "h", shown: "redis://h:6379"),
        host("Valkey://h", "h", shown: "redis://h:6379"),
        host("redis://lock_node-1", "lock_node-1", shown: "redis://lock_node-1:6379"),
        host("redis://example.com.", "example.com.", shown: "redis://example.com.:6379"),
        host("redis://\(longestName)", longestName, shown: "redis://\(longestName):6379"),
        host("redis://\(longestName).", longestName + ".", shown: "redis://\(longestName).:6379"),
        host("redis://%6cocal%48ost", "localhost", shown: "redis://localhost:6379"),
        host("redis://1host.2x", "1host.2x", shown: "redis://1host.2x:6379"),
        host("redis://xn--bcher-kva.example", "xn--bcher-kva.example", shown: "redis://xn--bcher-kva.example:6379"),
        host("redis://[::1]", "::1", shown: "redis://[::1]:6379"),
        host("redis://[::]:7000", "::", 7000, shown: "redis://[::]:7000"),
        host("redis://[2001:DB8::A]:7000/3", "2001:db8::a", 7000, database: 3, shown: "redis://[2001:db8::a]:7000/3"),
        host("redis://[1:2:3:4:5:6:7:8]", "1:2:3:4:5:6:7:8", shown: "redis://[1:2:3:4:5:6:7:8]:6379"),
        host("redis://[1:2:3:4:5:6:7::]", "1:2:3:4:5:6:7::", shown: "redis://[1:2:3:4:5:6:7::]:6379"),
        host("redis://[::ffff:10.0.0.1]", "::ffff:10.0.0.1", shown: "redis://[::ffff:10.0.0.1]:6379"),
        host("redis://[FE80::1%25Eth0]:1", "fe80::1%Eth0", 1, shown: "redis://[fe80::1%25Eth0]:1"),
    ]

    static let credentials: [Good] = [
        host("redis://:pw@h", "h", password: "pw", shown: "redis://h:6379"),
        host("redis://alice:pw@h:1/2", "h", 1, database: 2, user: "alice", password: "pw", shown: "redis://h:1/2"),
        host("redis://:a:b::c@h", "h", password: "a:b::c", shown: "redis://h:6379"),
        host("redis://a%3Ab:c%40d%2Fe%3ff%23g%25@h", "h", user: "a:b", password: "c@d/e?f#g%", shown: "redis://h:6379"),
        host("redis://%C3%A9ve:%F0%9F%94%92@h", "h", user: "éve", password: "🔒", shown: "redis://h:6379"),
        host("redis://éve:🔒@h", "h", user: "éve", password: "🔒", shown: "redis://h:6379"),
        host("redis://:a+b%20c@h", "h", password: "a+b c", shown: "redis://h:6379"),
        host("redis://:[]!$&'()*,;=\"<>^`{|}\\@h", "h", password: "[]!$&'()*,;=\"<>^`{|}\\", shown: "redis://h:6379"),
        host("redis://:pw@[::1]:1", "::1", 1, password: "pw", shown: "redis://[::1]:1"),
        // A combining mark makes one Character with the delimiter before it, and is still only a byte of the password.
        host("redis://u:\u{301}pw@h", "h", user: "u", password: "\u{301}pw", shown: "redis://h:6379"),
    ]

    static let tls: [Good] = [
        Good(url: "rediss://h", address: .host("h", port: 6379), isTLS: true, shown: "rediss://h:6379"),
        Good(url: "VALKEYS://h:1/2", address: .host("h", port: 1), database: 2, isTLS: true, shown: "rediss://h:1/2"),
        Good(url: "rediss://h?tls=1.3", address: .host("h", port: 6379), isTLS: true, shown: "rediss://h:6379"),
        Good(url: "rediss://h?ca=ca.pem", address: .host("h", port: 6379), isTLS: true, ca: "ca.pem", shown: "rediss://h:6379"),
        Good(
            url: "rediss://u:pw@10.0.0.1:1/2?key=/etc/k%20y.pem&servername=Redis.Example&ca=/a?b=c&cert=/%40.pem",
            address: .host("10.0.0.1", port: 1), database: 2, user: "u", password: "pw", isTLS: true,
            ca: "/a?b=c", certificate: "/@.pem", key: "/etc/k y.pem", serverName: "redis.example", shown: "rediss://10.0.0.1:1/2"),
    ]

    private static let sockets: [Good] = [
        Good(url: "redis+unix:///run/redis.sock", address: .unixSocket(path: "/run/redis.sock"), shown: "redis+unix:///run/redis.sock"),
        Good(url: "Unix:///Run/R.sock", address: .unixSocket(path: "/Run/R.sock"), shown: "redis+unix:///Run/R.sock"),
        Good(url: "redis+unix:///s?db=1", address: .unixSocket(path: "/s"), database: 1, shown: "redis+unix:///s"),
        Good(url: "redis+unix://:pw@/s", address: .unixSocket(path: "/s"), password: "pw", shown: "redis+unix:///s"),
        Good(
            url: "unix://u:pw@/s?db=15", address: .unixSocket(path: "/s"), database: 15, user: "u", password: "pw",
            shown: "redis+unix:///s"),
        Good(url: "redis+unix:////s//t", address: .unixSocket(path: "//s//t"), shown: "redis+unix:////s//t"),
        Good(
            url: "redis+unix:///a%20b%3F%23%40%25é\u{202E}:", address: .unixSocket(path: "/a b?#@%é\u{202E}:"),
            shown: "redis+unix:///a%20b%3F%23%40%25%C3%A9%E2%80%AE:"),
        Good(
            url: "redis+unix:///" + String(repeating: "s", count: 102),
            address: .unixSocket(path: "/" + String(repeating: "s", count: 102)),
            shown: "redis+unix:///" + String(repeating: "s", count: 102)),
    ]

    @Test("reads a good URL", arguments: hosts + credentials + tls + sockets)
    func accepts(good: Good) throws {
        let endpoint = try NodeEndpoint(good.url)
        #expect(endpoint.address == good.address)
        #expect(endpoint.database == good.database)
        #expect(endpoint.credentials?.user == good.user)
        #expect(endpoint.credentials?.password == good.password)
        #expect((endpoint.tls != nil) == good.isTLS)
        #expect(endpoint.tls?.caFile == good.ca)
        #expect(endpoint.tls?.certificateFile == good.certificate)
        #expect(endpoint.tls?.keyFile == good.key)
        #expect(endpoint.tls?.serverName == good.serverName)
        #expect(endpoint.description == good.shown)
        #expect(endpoint.debugDescription == good.shown)

        #expect(endpoint.tls?.oldestVersion == (good.isTLS ? good.url.hasSuffix("tls=1.3") ? .tls13 : .tls12 : nil))

        let again = try NodeEndpoint(endpoint.description)
        #expect(again.address == endpoint.address)
        #expect(again.description == endpoint.description)
        #expect(again.identity == endpoint.identity)
    }

    @Test("accepts a URL of the longest length and no longer one")
    func length() throws {
        let prefix = "redis://:"
        let suffix = "@h"
        let filling = NodeEndpoint.longestURL - prefix.utf8.count - suffix.utf8.count
        let longest = try NodeEndpoint(prefix + String(repeating: "p", count: filling) + suffix)
        #expect(longest.credentials?.password.utf8.count == filling)
        #expect(Self.error("\(prefix)\(String(repeating: "p", count: filling + 1))\(suffix)") == .tooLong)
        #expect(Self.error(String(repeating: "@", count: 5_000_000)) == .tooLong)
    }

    // MARK: - Identity

    @Test(
        "finds a node given twice",
        arguments: [
            ("redis://h", "redis://H:6379/3"),
            ("redis://h:1", "rediss://alice:pw@h:1?ca=c"),
            ("redis://h", "valkey://%68"),
            ("redis://example.com", "redis://example.com."),
            ("redis://[::1]", "redis://[0:0:0:0:0:0:0:1]"),
            ("redis://[2001:DB8::]:1", "redis://[2001:0db8:0::0.0.0.0]:1"),
            ("redis://[fe80::1%25eth0]", "redis://[FE80:0::1%25eth0]"),
            ("redis+unix:///s", "unix://:pw@/%73?db=1"),
        ])
    func sameNode(a: String, b: String) throws {
        let first = try NodeEndpoint(a)
        let second = try NodeEndpoint(b)
        #expect(first.identity == second.identity)
        #expect(first.identity.hashValue == second.identity.hashValue)
    }

    @Test(
        "tells different addresses apart",
        arguments: [
            ("redis://h", "redis://h:1"),
            ("redis://a", "redis://b"),
            ("redis://localhost", "redis://127.0.0.1"),
            ("redis://127.0.0.1", "redis://[::1]"),
            ("redis://[fe80::1%25eth0]", "redis://[fe80::1%25eth1]"),
            ("redis://[fe80::1%25eth0]", "redis://[fe80::1]"),
            ("redis+unix:///a", "redis+unix:///A"),
            ("redis+unix:///a", "redis+unix:////a"),
            ("redis+unix:///%C3%A9", "redis+unix:///e%CC%81"),
        ])
    func differentNodes(a: String, b: String) throws {
        #expect(try NodeEndpoint(a).identity != NodeEndpoint(b).identity)
    }

    @Test(
        "knows the name to verify over TLS",
        arguments: [
            ("redis://h", nil),
            ("rediss://H.example.", "h.example"),
            ("rediss://h?servername=N.example.", "n.example"),
            ("rediss://10.0.0.1", nil),
            ("rediss://[fe80::1%25eth0]", nil),
            ("rediss://[::1]?servername=n", "n"),
        ] as [(String, String?)])
    func serverName(url: String, name: String?) throws {
        #expect(try NodeEndpoint(url).tlsServerName == name)
    }

    @Test("a name that TLS cannot check is refused before the first connection, unless another one is given")
    func underscore() throws {
        let loop = EmbeddedEventLoop()
        let fault = #expect(throws: NodeFault.self) { try NodeClient(NodeEndpoint("rediss://lock_1"), on: loop) }
        #expect(fault?.detail.contains("?servername=NAME") == true)
        _ = try NodeClient(NodeEndpoint("rediss://lock_1?servername=lock-1"), on: loop)
        _ = try NodeClient(NodeEndpoint("redis://lock_1"), on: loop)
    }
}
