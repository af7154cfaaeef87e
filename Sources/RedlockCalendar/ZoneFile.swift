/// A time zone in the TZif format of `/usr/share/zoneinfo` (RFC 9636). Times are in seconds since 1970, and offsets in seconds.
struct ZoneFile: Sendable {
    private let firstOffset: Int
    private let transitions: [(time: Int, offset: Int)]
    /// The rule after the last transition; nil if the offset then stays.
    private let finalRule: ZoneRule?

    /// The counts in the header of a block of data, from which its layout follows.
    private struct Header {
        static let length = 44
        let utIndicators, standardIndicators, leapSeconds, transitions, types, characters: Int

        init?(_ bytes: ArraySlice<UInt8>) {
            guard bytes.count >= Self.length, bytes.starts(with: "TZif".utf8) else { return nil }
            let counts = (0..<6).map { ZoneFile.integer(bytes.dropFirst(20 + $0 * 4).prefix(4)) }
            guard counts.allSatisfy({ $0 >= 0 }) else { return nil }
            (utIndicators, standardIndicators, leapSeconds) = (counts[0], counts[1], counts[2])
            (transitions, types, characters) = (counts[3], counts[4], counts[5])
        }

        func blockLength(timeSize: Int) -> Int {
            transitions * (timeSize + 1) + types * 6 + characters + leapSeconds * (timeSize + 4) + standardIndicators + utIndicators
        }
    }

    /// Returns nil for a damaged file, one of version 1, which ends in 2037, and one whose times count leap seconds.
    init?(_ bytes: [UInt8]) {
        guard let oldHeader = Header(bytes[...]) else { return nil }
        let rest = bytes.dropFirst(Header.length + oldHeader.blockLength(timeSize: 4))
        guard let header = Header(rest), header.types > 0, header.leapSeconds == 0 else { return nil }
        let block = rest.dropFirst(Header.length)
        let footer = String(decoding: block.dropFirst(header.blockLength(timeSize: 8)), as: UTF8.self)
        guard let rule = footer.wholeMatch(of: /\n(.*)\n/)?.1 else { return nil }

        let typeIndices = block.dropFirst(header.transitions * 8).prefix(header.transitions).map(Int.init)
        let offsets = (0..<header.types).map { Self.integer(block.dropFirst(header.transitions * 9 + $0 * 6).prefix(4)) }
        guard typeIndices.allSatisfy(offsets.indices.contains), offsets.allSatisfy({ abs($0) <= 86_400 }) else { return nil }
        firstOffset = offsets[0]
        transitions = typeIndices.enumerated().map { (time: Self.integer(block.dropFirst($0 * 8).prefix(8)), offset: offsets[$1]) }
        finalRule = ZoneRule(rule)
        guard finalRule != nil || rule.isEmpty else { return nil }
    }

    func offset(at time: Int) -> Int {
        if let finalRule, time >= transitions.last?.time ?? .min { return finalRule.offset(at: time) }
        return transitions.last { $0.time <= time }?.offset ?? firstOffset
    }

    /// Reads a signed big-endian number.
    private static func integer(_ bytes: ArraySlice<UInt8>) -> Int {
        bytes.reduce(bytes.first ?? 0 < 0x80 ? 0 : -1) { $0 << 8 | Int($1) }
    }
}
