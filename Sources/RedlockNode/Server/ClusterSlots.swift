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
        let ends = field.split(separator: "-", omittingEmptySubsequences: false).map { Int($0) ?? -1 }
        guard ends.count <= 2, let first = ends.first, let last = ends.last, 0 <= first, first <= last, last < count else { return 0 }
        return last - first + 1
    }
}
