/// The marker that a forced release leaves for the value that it has removed.
package struct ForcedRelease: Sendable, Hashable {
    package let key: [UInt8]
    /// For readers this is `LockValue.shared`, because they all have one marker.
    package let value: [UInt8]

    package init(key: [UInt8], value: [UInt8]) {
        self.key = key
        self.value = value
    }

    /// `LockKey.forcedReleaseName` in bytes, because the keys and values of other libraries need not be UTF-8.
    package var markerKey: [UInt8] { Array("\(LockKey.forcedReleasePrefix)".utf8) + key + [UInt8(ascii: ":")] + value }
}
