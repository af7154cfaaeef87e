import Foundation
import RedlockCore
import RedlockNode
import Testing

/// Property tests of the URL parser with random input.
extension NodeEndpointTests {
    @Test("reads back what was put into a URL", arguments: 0..<8)
    func roundTrip(seed: UInt64) throws {
        var random = Jitter(seed: seed)
        for _ in 0..<250 {
            let user = Bool.random(using: &random) ? Self.randomText(using: &random) : nil
            let password = Self.randomText(using: &random)
            let ca = Self.randomText(using: &random)
            let port = Int.random(in: 1...65535, using: &random)
            let database = Int.random(in: 0...Int(Int32.max), using: &random)
            let userInfo = "\(Self.escaped(user ?? "", using: &random)):\(Self.escaped(password, using: &random))"
            let endpoint = try NodeEndpoint("rediss://\(userInfo)@h:\(port)/\(database)?ca=\(Self.escaped(ca, using: &random))")
            #expect(endpoint.credentials?.user == user)
            #expect(endpoint.credentials?.password == password)
            #expect(endpoint.tls?.caFile == ca)
            #expect(endpoint.address == .host("h", port: port))
            #expect(endpoint.database == database)

            let socket = try NodeEndpoint("unix://\(userInfo)@/\(Self.escaped(ca, using: &random))?db=\(database)")
            #expect(socket.address == .unixSocket(path: "/" + ca))
            #expect(socket.database == database)
            #expect(try NodeEndpoint(socket.description).address == socket.address)
        }
    }

    @Test("answers any text with an endpoint or an error", arguments: 0..<8)
    func anyText(seed: UInt64) throws {
        var random = Jitter(seed: seed)
        let heads = ["", "redis://", "rediss://", "redis+unix://", "unix:///", "redis://[", "redis://:p@", "rediss://h?", "redis://h/"]
        let bytes = Array("/:@?#[]%&=+.019aFg ".utf8) + [0, 0x80, 0xCC, 0xFF]
        for _ in 0..<2000 {
            var text = random.pick(heads)
            let tail = (0..<Int.random(in: 0...24, using: &random)).map { _ in random.pick(bytes) }
            text += String(decoding: tail, as: UTF8.self)
            guard let endpoint = try? NodeEndpoint(text) else { continue }
            // The description of an accepted URL parses as the same node.
            #expect(try NodeEndpoint(endpoint.description).identity == endpoint.identity, "\(text.debugDescription)")
        }
    }

    @Test("agrees with inet_pton on what an IP literal is", arguments: 0..<8)
    func literals(seed: UInt64) throws {
        var random = Jitter(seed: seed)
        let pieces = ["0", "1", "ff", "FFFF", "12345", "g", "00a", "::", "1.2.3.4", "255", "256", "01", ""]
        var agreed = (good: 0, bad: 0)
        for _ in 0..<2000 {
            let separator = Int.random(in: 0..<4, using: &random) == 0 ? "." : ":"
            let count = separator == "." ? 3...5 : 1...9
            let text = (0..<Int.random(in: count, using: &random)).map { _ in random.pick(pieces) }
                .joined(separator: separator)
            let squeezed = Bool.random(using: &random) ? Self.squeezed(text) : text

            let expected = Self.inetPton(AF_INET6, squeezed)
            let endpoint = try? NodeEndpoint("redis://[\(squeezed)]:1")
            #expect((endpoint != nil) == (expected != nil), "\(squeezed)")
            if let endpoint, let expected {
                agreed.good += 1
                #expect(endpoint.identity == (try NodeEndpoint("redis://[\(Self.spelled(expected))]:1").identity), "\(squeezed)")
            } else {
                agreed.bad += 1
            }
            if squeezed.utf8.allSatisfy({ (0x30...0x39).contains($0) || $0 == UInt8(ascii: ".") }) {
                let isIPv4 = Self.inetPton(AF_INET, squeezed) != nil
                #expect(((try? NodeEndpoint("redis://\(squeezed):1")) != nil) == isIPv4, "\(squeezed)")
            }
        }
        #expect(agreed.good > 0)
        #expect(agreed.bad > 0)
    }

    /// The address in network byte order, as the C library reads it.
    private static func inetPton(_ family: Int32, _ text: String) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: 16)
        return inet_pton(family, text, &bytes) == 1 ? bytes : nil
    }

    /// An IPv6 address in full.
    private static func spelled(_ bytes: [UInt8]) -> String {
        stride(from: 0, to: 16, by: 2).map { String(Int(bytes[$0]) << 8 | Int(bytes[$0 + 1]), radix: 16) }.joined(separator: ":")
    }

    /// Without runs of three and more colons, so that more of the random texts are addresses.
    private static func squeezed(_ text: String) -> String {
        var bytes: [UInt8] = []
        for byte in text.utf8 where !(byte == UInt8(ascii: ":") && bytes.suffix(2) == [byte, byte]) { bytes.append(byte) }
        return String(decoding: bytes, as: UTF8.self)
    }
}

extension NodeEndpointTests {
    /// Why `url` is refused; nil if it is not.
    static func error(_ url: String) -> NodeEndpointError? {
        do {
            _ = try NodeEndpoint(url)
            return nil
        } catch {
            return error
        }
    }

    /// Every rendering of a value that can get into a log: `print`, `debugPrint` and `dump`.
    static func everyText(of value: Any) -> [String] {
        var dumped = ""
        dump(value, to: &dumped)
        return [String(describing: value), String(reflecting: value), dumped]
    }

    /// `bytes` with one of them deleted, replaced or followed by a new one, at every position.
    static func mutants(of bytes: [UInt8]) -> [[UInt8]] {
        bytes.indices.flatMap { index in
            let deleted = [Array(bytes[..<index] + bytes[(index + 1)...])]
            let replaced = replacements.map { Array(bytes[..<index] + [$0] + bytes[(index + 1)...]) }
            let inserted = replacements.map { Array(bytes[...index] + [$0] + bytes[(index + 1)...]) }
            return deleted + replaced + inserted
        }
    }

    /// Deletes, replaces or inserts one byte of `bytes`.
    static func mutate(_ bytes: inout [UInt8], using random: inout Jitter) {
        let index = Int.random(in: 0..<bytes.count, using: &random)
        switch Int.random(in: 0..<3, using: &random) {
        case 0: bytes.remove(at: index)
        case 1: bytes[index] = random.pick(replacements)
        default: bytes.insert(random.pick(replacements), at: index)
        }
    }

    /// A short text without control characters, with all that has a meaning in URLs.
    static func randomText(using random: inout Jitter) -> String {
        let scalars = Array("/:@?#[]%&=+.-_ 09azAZ\"\\é\u{301}\u{200B}\u{212A}漢🔒".unicodeScalars)
        var text = String.UnicodeScalarView()
        for _ in 0..<Int.random(in: 1...12, using: &random) { text.append(random.pick(scalars)) }
        // A path that ends in a slash names no socket.
        text.append("x")
        return String(text)
    }

    /// `text` with every byte escaped that must be, and some that need not.
    static func escaped(_ text: String, using random: inout Jitter) -> String {
        text.utf8.map { byte in
            let isPlain = (0x30...0x39).contains(byte) || (0x41...0x5A).contains(byte) || (0x61...0x7A).contains(byte)
            guard !isPlain || Bool.random(using: &random) else { return String(Unicode.Scalar(byte)) }
            let digits = String(byte, radix: 16, uppercase: Bool.random(using: &random))
            return "%" + (byte < 16 ? "0" : "") + digits
        }.joined()
    }
}
