import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// URLs as hosting providers and other Redis clients write them. `NodeEndpointTests` has those that are refused.
@Suite(.takesTurns) struct ForeignURLTests {
    /// Everything that a URL decides, as text that can be compared.
    private func meaning(of url: String) throws -> String {
        let node = try NodeEndpoint(url)
        let login = node.credentials.map { [$0.user, $0.password] }
        let parts: [Any?] = [node, node.database, login, node.tls, node.failover?.delay]
        return parts.map { String(describing: $0) }.joined(separator: " ")
    }

    @Test(
        arguments: [
            ("redis://default:pw@redis.railway.internal:6379?family=0", "redis://default:pw@redis.railway.internal"),
            ("redis://:@h/0", "redis://h"), ("redis://@h", "redis://h"), ("redis://default:@h", "redis://h"),
            ("redis://h?db=1", "redis://h/1"), ("redis://h/01?database=1", "redis://h/1"), ("redis://h/?protocol=resp3", "redis://h"),
            ("redis://h?ssl=false", "redis://h"), ("rediss://h?ssl=True", "rediss://h"), ("rediss://h?tls=true", "rediss://h"),
            ("redis://h?socket_timeout=5&health_check_interval=30&retry_on_timeout=True", "redis://h"),
            ("redis://h/2?dial_timeout=3s&pool_size=10&max_retries=2&failover=20s", "redis://h/2?failover=20s"),
            ("redis://h?username=u&password=p%2Bw", "redis://u:p+w@h"), ("unix://u@/s?db=2&password=pw", "unix://u:pw@/s?db=2"),
            ("redis+unix:///s?user=u&pass=pw", "unix://u:pw@/s"), ("redis-socket:///s?database=3", "unix:///s?db=3"),
            ("rediss://h?ssl_ca_certs=%2Fa&ssl_certfile=/c&ssl_keyfile=/k", "rediss://h?ca=/a&cert=/c&key=/k"),
            ("rediss://h?ssl[cafile]=/a&ssl[verify_peer]=1", "rediss://h?ca=/a"), ("redis+ssl://h?timeout=10s&clientName=x", "rediss://h"),
            ("rediss-sentinel://:pw@a,b,c/2?sentinelMasterId=m", "rediss+sentinel://:pw@a,b,c/m/2"),
            ("redis+cluster://a,b,c?db=0", "redis+cluster://a,b,c"),
        ] as [(String, String)])
    func `another client's spelling means the same as ours`(theirs: String, ours: String) throws {
        #expect(try meaning(of: theirs) == meaning(of: ours))
    }

    private static let spellings: [NodeEndpoint.Verification: [String]] = [
        .full: [
            "", "?ssl_cert_reqs=required", "?ssl_cert_reqs=CERT_REQUIRED", "?ssl_cert_reqs=optional", "?skip_verify=false",
            "?insecure=0", "?verifyPeer=FULL", "?ssl_check_hostname=true",
        ],
        .authorityOnly: ["?verifyPeer=CA", "?ssl_check_hostname=False", "?ssl[verify_peer_name]=0"],
        .off: [
            "?insecure=true", "#insecure", "/#insecure", "/1?protocol=3#insecure", "?ssl_cert_reqs=none", "?ssl_cert_reqs=CERT_NONE",
            "?skip_verify=true", "?verifyPeer=NONE", "?ssl[verify_peer]=0", "?ssl_cert_reqs=none&ssl_check_hostname=false",
        ],
    ]

    @Test(arguments: spellings)
    func `verification is weakened on request, with a warning, and also after common options are added`(
        verification: NodeEndpoint.Verification, suffixes: [String]
    ) throws {
        for suffix in suffixes {
            let node = try NodeEndpoint("rediss://h\(suffix)").completed(login: nil, tls: .init())
            #expect(node.tls?.verification == verification, "\(suffix)")
            #expect((node.verificationWarning == nil) == (verification == .full), "\(suffix)")
        }
    }

    @Test(arguments: Fuzzing.seeds)
    func `parameters mean the same in any spelling and order, and among ignored ones`(seed: UInt64) throws {
        var random = Jitter(seed: seed)
        for _ in 0..<250 {
            let texts = (0..<3).map { _ in NodeEndpointTests.escaped(NodeEndpointTests.randomText(using: &random), using: &random) }
            let database = Int.random(in: 0...99, using: &random)
            let parameters = [
                "\(random.pick(["user", "username"]))=\(texts[0])", "\(random.pick(["pass", "password"]))=\(texts[1])",
                "\(random.pick(["ca", "ssl_ca_certs", "ssl[cafile]"]))=\(texts[2])", "\(random.pick(["db", "database"]))=\(database)",
                random.pick(["family=6", "pool_size=3", "connectTimeout=10000", "ssl=true", "verifyPeer=FULL"]),
            ]
            let path = random.pick(["", "/", "/\(database)"])
            let theirs = "rediss://h\(path)?\(parameters.shuffled(using: &random).joined(separator: "&"))"
            #expect(try meaning(of: theirs) == meaning(of: "rediss://\(texts[0]):\(texts[1])@h/\(database)?ca=\(texts[2])"))
        }
    }

    @Test(arguments: Fuzzing.seeds)
    func `damage to a URL neither turns verification off nor puts the password into an error`(seed: UInt64) {
        let samples = [
            "rediss://h/1?db=1&password=s3cr3t&ssl_cert_reqs=required", "rediss://:s3cr3t@h?skip_verify=false&family=0",
            "rediss-sentinel://a,b,c?sentinelMasterId=m&verifyPeer=FULL&sentinel_password=s3cr3t",
        ]
        var random = Jitter(seed: seed)
        var accepted = 0
        for _ in 0..<2000 {
            let url = Fuzzing.mutated(random.pick(samples), using: &random)
            do {
                let node = try NodeEndpoint(url)
                accepted += 1
                #expect(node.verificationWarning == nil, "\(url.debugDescription)")
            } catch {
                #expect(!error.description.contains("s3cr3t"), "\(url.debugDescription)")
            }
        }
        #expect(accepted > 0)
    }
}
