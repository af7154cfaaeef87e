import RedlockCore
import RedlockNode
import TestSupport
import Testing

/// Credentials are never shown.
extension NodeEndpointTests {
    private static let secret = "s3cr3t"

    /// URLs with the secret in every place that a good URL keeps hidden.
    private static let secretURLs = [
        "redis://:s3cr3t@10.0.0.1:6379/2",
        "redis://alice:s3cr3t@redis-1.example.com",
        "rediss://alice:xs3cr3tx@[fe80::1%25eth0]:7000/1?ca=/ca.pem&cert=/c.pem&key=/k.pem&servername=n.example",
        "valkeys://alice:%41s3cr3t%42@h?ca=c",
        "redis+unix://:s3cr3t@/run/redis.sock?db=1",
        "unix://alice:s3cr3t@/s",
        "rediss://h/1?username=alice&password=s3cr3t&db=1&family=0#insecure",
    ]

    /// URLs of nodes that fail over, with secrets. `FailoverURLTests` mutates such URLs many times.
    private static let failoverURLs = [
        "redis-sentinel://:s3cr3t@a,b,c/1?sentinelMasterId=m&sentinel_password=s3cr3t",
        "redis+cluster://alice:s3cr3t@a:7000,[::1],c",
        "redis+sentinel://:s3cr3t@a,b,c/locks?sentinel_password=s3cr3t",
        "rediss+sentinel://:s3cr3t@a/m/2?sentinel_username=alice&sentinel_password=s3cr3t",
    ]

    /// What a mutation puts in the place of a byte: delimiters of URLs, letters, and bytes no URL has.
    static let replacements: [UInt8] = Array("/:@?#[]%&=+,.-_0aA x\\\u{0}\n\u{7F}".utf8) + [0x80, 0xC3, 0xFF]

    @Test("shows no credentials", arguments: secretURLs + failoverURLs + ["redis://s3cr3t:s3cr3t@h"])
    func hidesCredentials(url: String) throws {
        let endpoint = try NodeEndpoint(url)
        let credentials = try #require(endpoint.credentials)
        #expect(credentials.password.contains(Self.secret))
        for text in Self.everyText(of: endpoint) + Self.everyText(of: credentials) + Self.everyText(of: endpoint.credentials as Any) {
            #expect(!text.contains(Self.secret))
            #expect(!text.contains("alice"))
        }
        #expect(Mirror(reflecting: credentials).children.isEmpty)
    }

    @Test(
        "does not show the secret after one byte of the URL is deleted, replaced or inserted",
        arguments: LongChecks.cases(secretURLs + failoverURLs))
    func hidesSecretAfterOneMutation(url: String) {
        var seen = (good: 0, bad: 0)
        for mutant in Self.mutants(of: Array(url.utf8)) {
            let text = String(decoding: mutant, as: UTF8.self)
            do {
                let endpoint = try NodeEndpoint(text)
                seen.good += 1
                // Even then the secret stays hidden: no single mutation makes it part of a host, a path or a number.
                for shown in Self.everyText(of: endpoint) where shown.contains(Self.secret) {
                    Issue.record("\(text.debugDescription) shows \(shown)")
                }
            } catch {
                seen.bad += 1
                for shown in Self.everyText(of: error) where shown.contains(Self.secret) {
                    Issue.record("\(text.debugDescription) fails with \(shown)")
                }
            }
        }
        #expect(seen.good > 0)
        #expect(seen.bad > 0)
    }

    /// Two mutations can move the secret out of the credentials: `redis://:s3cr3t@h` can become `redis://xs3cr3t.h`, which is a
    /// host like any other. An error is different: it shows at most the name of a parameter.
    @Test("does not show the secret in an error after many mutations", arguments: LongChecks.cases(secretURLs))
    func hidesSecretInErrors(url: String) {
        var random = Jitter(seed: 1)
        var failures = 0
        for _ in 0..<4000 {
            var bytes = Array(url.utf8)
            for _ in 0..<Int.random(in: 2...5, using: &random) { Self.mutate(&bytes, using: &random) }
            guard let error = Self.error(String(decoding: bytes, as: UTF8.self)) else { continue }
            failures += 1
            #expect(!error.description.contains(Self.secret))
        }
        #expect(failures > 0)
    }
}
