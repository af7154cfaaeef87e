/// The hash slots by which a Redis Cluster divides the keys among its nodes.
package enum ClusterSlots {
    package static let count = 16_384

    /// The fields of a line of `CLUSTER NODES` are id, address, flags, primary, ping, pong, epoch, link, and then
    /// slots.
    private static let flagsField = 2
    private static let firstSlotField = 8

    /// How many slots a node serves, from its own reply to `CLUSTER NODES`. Slots that are migrating away do not count.
    static func served(accordingTo nodes: String) -> Int {
        for line in nodes.split(whereSeparator: \.isNewline) {
            let fields = line.split(separator: " ")
            guard fields.count > firstSlotField, fields[flagsField].split(separator: ",").contains("myself") else { continue }
            return max(fields[firstSlotField...].reduce(0) { $0 + size(of: $1) }, 0)
        }
        return 0
    }

    /// How many slots one field adds. `7` is one slot and `0-5460` a range. `[93->-ID]` is migrating away and subtracts
    /// one. `[77-<-ID]` is still being imported and adds none, like a malformed field.
    private static func size(of field: Substring) -> Int {
        if field.hasPrefix("[") { return field.contains("->-") ? -1 : 0 }
        return range(of: field)?.count ?? 0
    }

    /// The slots that a field such as `7` or `0-5460` assigns; nil for a migrating slot or a malformed field.
    static func range(of field: Substring) -> ClosedRange<Int>? {
        let ends = field.split(separator: "-", omittingEmptySubsequences: false).map { Int($0) ?? -1 }
        guard ends.count <= 2, let first = ends.first, let last = ends.last, 0 <= first, first <= last, last < count else { return nil }
        return first...last
    }

    /// The hash slot of a key: the CRC-16/XMODEM of its hash tag, or of the whole key if it has none.
    package static func slot<Key: Collection<UInt8>>(of key: Key) -> Int {
        var crc: UInt16 = 0
        for byte in hashTag(in: key) ?? key[...] {
            crc ^= UInt16(byte) << 8
            for _ in 0..<8 { crc = crc & 0x8000 == 0 ? crc << 1 : (crc << 1) ^ 0x1021 }
        }
        return Int(crc) % count
    }

    /// The bytes between a key's first `{` and the next `}`; nil if there are none.
    package static func hashTag<Key: Collection<UInt8>>(in key: Key) -> Key.SubSequence? {
        guard let open = key.firstIndex(of: UInt8(ascii: "{")) else { return nil }
        let rest = key[open...].dropFirst()
        guard let close = rest.firstIndex(of: UInt8(ascii: "}")), close != rest.startIndex else { return nil }
        return rest[..<close]
    }
}
