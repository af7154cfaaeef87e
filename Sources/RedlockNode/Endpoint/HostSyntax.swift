/// Syntax checks for host names and IP literals. None of them resolves a name.
enum HostSyntax {
    /// Whether `text` has the form of a host name: at most 253 bytes, in labels of 1 to 63 letters, digits, hyphens and
    /// underscores. Docker uses underscores.
    static func isName(_ text: String) -> Bool {
        let name = withoutRootDot(text).utf8
        return name.count <= 253
            && name.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false).allSatisfy { label in
                (1...63).contains(label.count)
                    && label.allSatisfy { $0.isASCIIAlphanumeric || "-_".utf8.contains($0) }
            }
    }

    /// Whether the last label of a lower-case name is a decimal or hexadecimal number. The C library reads such a name
    /// as an IPv4 address.
    static func endsInNumber(_ name: String) -> Bool {
        guard let label = withoutRootDot(name).utf8.split(separator: UInt8(ascii: ".")).last else { return false }
        let isHexadecimal = label.starts(with: "0x".utf8) && label.dropFirst(2).allSatisfy { $0.hexValue != nil }
        return isHexadecimal || label.allSatisfy(\.isASCIIDigit)
    }

    /// Removes the trailing dot of a fully qualified name.
    static func withoutRootDot(_ name: String) -> String {
        // Compares the last byte, because the last Character can contain more than the dot.
        name.utf8.last == UInt8(ascii: ".") ? String(decoding: name.utf8.dropLast(), as: UTF8.self) : name
    }

    /// A normalized spelling of a host, which is equal for all spellings of one IPv6 address, and for a name with and
    /// without its trailing dot.
    static func canonical(_ host: String) -> String {
        guard let groups = ipv6(host) else { return withoutRootDot(host) }
        return groups.map { String($0, radix: 16) }.joined(separator: ":") + splitZone(host).zone
    }

    /// Whether `text` is an IPv4 address of four decimal numbers. Leading zeros are rejected, because they could mean
    /// octal.
    static func isIPv4(_ text: String) -> Bool { System.bytes(ofAddress: text, isIPv6: false) != nil }

    /// The eight 16-bit groups of an IPv6 literal, which may have a zone; nil for any other text.
    static func ipv6(_ literal: String) -> [UInt16]? {
        let (address, zone) = splitZone(literal)
        // The characters that a zone may have unescaped in a URL (RFC 6874).
        let isValidZone = zone.utf8.dropFirst().allSatisfy { $0.isASCIIAlphanumeric || "-._~".utf8.contains($0) }
        guard zone != "%", isValidZone, let bytes = System.bytes(ofAddress: address, isIPv6: true) else { return nil }
        return stride(from: 0, to: 16, by: 2).map { UInt16(bytes[$0]) << 8 | UInt16(bytes[$0 + 1]) }
    }

    /// Splits an IPv6 literal into its address and its zone. The zone includes the `%`, and is empty if there is none.
    static func splitZone(_ literal: String) -> (address: String, zone: String) {
        let bytes = Array(literal.utf8)
        let percent = bytes.firstIndex(of: UInt8(ascii: "%")) ?? bytes.endIndex
        return (String(decoding: bytes[..<percent], as: UTF8.self), String(decoding: bytes[percent...], as: UTF8.self))
    }
}

extension UInt8 {
    var isASCIILetter: Bool { (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(self | 0x20) }
    var isASCIIDigit: Bool { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(self) }
    var isASCIIAlphanumeric: Bool { isASCIILetter || isASCIIDigit }
    /// The value of a hexadecimal digit; nil for any other byte.
    var hexValue: UInt8? { Character(Unicode.Scalar(self)).hexDigitValue.map { UInt8($0) } }
}
