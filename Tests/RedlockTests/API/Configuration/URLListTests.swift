import Foundation
import RedlockCore
import RedlockNode
import TestSupport
import Testing

@testable import Redlock

/// Splitting a list of URLs, in which commas separate both the URLs and the hosts of a Sentinel or Cluster URL.
@Suite(.takesTurns) struct URLListTests {
    /// The seeds of a round. Set `FUZZ_SEEDS` to a larger count for a longer one.
    private static let seeds = 0..<(ProcessInfo.processInfo.environment["FUZZ_SEEDS"].flatMap { UInt64($0) } ?? 2)

    private func pick(_ texts: [String], _ random: inout Jitter) -> String { texts[Int(random.next() % UInt64(texts.count))] }

    @Test func `only a Sentinel or Cluster URL continues after a comma`() {
        #expect(URLList.urls(in: "redis://a,b") == ["redis://a", "b"])
        #expect(URLList.urls(in: "redis+cluster://a, b,\nc redis://d") == ["redis+cluster://a,b,c", "redis://d"])
    }

    @Test func `white space without a comma ends a list of hosts`() {
        #expect(URLList.urls(in: "redis+cluster://a,b,c d:6379") == ["redis+cluster://a,b,c", "d:6379"])
        #expect(URLList.urls(in: "redis-sentinel://a ,b\nd") == ["redis-sentinel://a,b", "d"])
    }

    @Test(arguments: ["ab,,cd", "ab',cd", "ab,'cd", ",ab", "ab'", "'ab'", "a,\"”,b"])
    func `commas and quotes in a password are read as written`(password: String) {
        let urls = [
            "redis+cluster://:\(password)@a,b,c", "redis://u:\(password)@h", "redis+sentinel://a,b,c/m?sentinel_password=\(password)",
        ]
        #expect(URLList.urls(in: (urls + urls).joined(separator: ",")) == urls + urls)
        #expect(URLList.urls(in: "\"\(urls.joined(separator: " "))\"") == urls)
        #expect(URLList.urls(in: urls.map { "'\($0)'" }.joined(separator: ", ")) == urls)
    }

    @Test(arguments: ["redis+cluster://:ab, cd@a,b,c", "redis://:ab cd@h", "redis+sentinel://a,b,c/m?sentinel_password=ab, cd"])
    func `a space in a password is refused as such`(text: String) {
        #expect(throws: NodeEndpointError.invisible) { try URLList.urls(in: text).map { try NodeEndpoint($0) } }
    }

    @Test func `a URL without its scheme does not become part of the login before it`() {
        #expect(URLList.urls(in: "redis://a:1,u:pw@b") == ["redis://a:1", "u:pw@b"])
    }

    @Test func `another client's list of Sentinels stays whole`() {
        #expect(URLList.urls(in: "redis://a:1,b:2,c:3?master_name=m,redis://d") == ["redis://a:1,b:2,c:3?master_name=m", "redis://d"])
    }

    @Test func `a connection string stays whole`() {
        #expect(URLList.urls(in: "h:6380,password=k=,ssl=True") == ["h:6380,password=k=,ssl=True"])
    }

    @Test func `a platform's variable is named without its value, and its TLS variant first`() {
        let advice = Setting.platformAdvice { ["REDIS_URL": "redis://:pw@h", "REDIS_TLS_URL": "rediss://:pw@h"][$0] }
        #expect(advice.hasPrefix("; REDIS_TLS_URL is set") && !advice.contains("pw@h"))
        #expect(Setting.platformAdvice { _ in " " } == "")
    }

    @Test(arguments: seeds)
    func `a list gives back its URLs, with any separators and quotes`(seed: UInt64) {
        let pool = [
            "redis://a", "rediss://u:pw@b:1/2?failover=20s", "unix:///s", "redis+sentinel://s1,s2:1,[::1]/locks?sentinel_password=p,w",
            "REDISS+SENTINEL://:p,w@s1,s2,s3/m/1", "redis+cluster://n1", "rediss+cluster://n1:7000,n2,n3?ca=/c",
        ]
        var random = Jitter(seed: seed)
        for _ in 0..<100 {
            let urls = (0..<random.next() % 6).map { _ in pick(pool, &random) }
            var text = pick(["", " ", "\u{FEFF}"], &random)
            for url in urls {
                let quote = pick(["", "\"", "'"], &random)
                text += quote + url + quote + pick([",", ", ", " ", "\n", ",\r\n"], &random)
            }
            #expect(URLList.urls(in: text) == urls, "\(text.debugDescription)")
        }
    }

    @Test(arguments: seeds)
    func `any text splits into pieces without white space, which split no further`(seed: UInt64) {
        let fragments = ["redis://", "redis+sentinel://", "rediss+cluster:", "://", ",", ",", " ", "\n", "\"", "'", "a", "/", "é", "\0"]
        var random = Jitter(seed: seed)
        for _ in 0..<300 {
            let text = (0..<random.next() % 16).map { _ in pick(fragments, &random) }.joined()
            let urls = URLList.urls(in: text)
            #expect(urls.allSatisfy { !$0.isEmpty && !$0.contains(where: \.isWhitespace) }, "\(text.debugDescription)")
            #expect(URLList.urls(in: urls.joined(separator: " ")) == urls, "\(text.debugDescription)")
        }
    }
}
