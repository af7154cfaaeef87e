/// The name of a lock's key on the nodes, and the names of the keys that belong to it.
///
/// Usable from inline code, so that other modules can specialize their dictionaries for this key type.
@usableFromInline
package struct LockKey: Sendable {
    /// The maximum length of a lock's name, in bytes. Redis would take 512 MiB, but a name that long is a mistake.
    package static let byteLimit = 64 << 10

    /// The prefix of the key that holds a lock's fencing counter.
    package static let fencePrefix: StaticString = "redlock.fence:"

    /// The prefix of the key that holds the order of a lock's wait queue.
    package static let waitQueuePrefix: StaticString = "redlock.line:"

    /// The prefix of the key that holds each waiter's request: the token and ttl that the node stores at a handover.
    package static let queuedRequestsPrefix: StaticString = "redlock.turn:"

    /// The prefix of the key that lists the holders of a shared lock.
    package static let readersPrefix: StaticString = "redlock.readers:"

    /// The prefix of the Pub/Sub channel on which nodes notify a client of handovers.
    package static let handoverChannelPrefix: StaticString = "redlock.inbox:"

    /// The prefix of the marker key that a forced release leaves. The marker's name ends with the removed value, so that
    /// the former holder's extensions do not restore the lock.
    package static let forcedReleasePrefix: StaticString = "redlock.broken:"

    /// The key of a server's `AdmissionMark`. Each server has one, whatever the key prefix.
    package static let admittedName: StaticString = "redlock.admitted"

    /// The end of the key of an `IntactMarker`, which follows the key prefix. Without a prefix, the key matches the ACL
    /// patterns for `admittedName`.
    package static let intactMarkerName: StaticString = "redlock.admitted:redlock.intact"

    /// The end of the name whose fencing counter is the floor of a key prefix.
    private static let floorName: StaticString = "redlock.floor"

    /// The error message for a reserved lock name.
    package static let reservedNameMessage =
        "names that begin with \(fencePrefix), \(waitQueuePrefix), \(queuedRequestsPrefix), \(readersPrefix), \(forcedReleasePrefix) or \(admittedName), or end with \(intactMarkerName) or \(floorName), are reserved; choose another name"

    package let name: String

    /// An FNV-1a hash of the name, which chooses the lock's coordinator. Unlike `hashValue`, it is the same in every process.
    package let hash: UInt64

    package init(_ name: String) {
        self.name = name
        var name = name
        hash = name.withUTF8(fnv1a)
    }

    /// The name whose fencing counter is the floor of all locks with this key prefix (Protocol.md#the-floor). As a counter, the
    /// floor matches the ACL patterns and the hash tag of the other counters.
    package static func floor(of keyPrefix: String) -> LockKey { LockKey("\(keyPrefix)\(floorName)") }

    /// Whether the library uses keys with this name for something else, so it cannot be a lock's name.
    ///
    /// The parameter is an array, because other modules can't specialize a generic function, and a scan tests each key of a server.
    package static func isReserved(_ name: [UInt8]) -> Bool { isReserved(bytes: name) }

    private static func isReserved(bytes name: some BidirectionalCollection<UInt8>) -> Bool {
        func hasSuffix(_ suffix: StaticString) -> Bool { suffix.withUTF8Buffer { name.reversed().starts(with: $0.reversed()) } }
        return hasReservedPrefix(name) || hasSuffix(intactMarkerName) || hasSuffix(floorName)
    }

    package static func hasReservedPrefix(_ name: some Sequence<UInt8>) -> Bool {
        // Saves the six comparisons for nearly every name.
        guard name.starts(with: "redlock.".utf8) else { return false }
        return [fencePrefix, waitQueuePrefix, queuedRequestsPrefix, readersPrefix, forcedReleasePrefix, admittedName].contains {
            $0.withUTF8Buffer { name.starts(with: $0) }
        }
    }

    package var isReserved: Bool { Self.isReserved(bytes: name.utf8) }

    package var fenceName: String { "\(Self.fencePrefix)\(name)" }
    package var waitQueueName: String { "\(Self.waitQueuePrefix)\(name)" }
    package var queuedRequestsName: String { "\(Self.queuedRequestsPrefix)\(name)" }
    package var readersName: String { "\(Self.readersPrefix)\(name)" }
    package func forcedReleaseName(of value: String) -> String { "\(Self.forcedReleasePrefix)\(name):\(value)" }
}

extension LockKey: Hashable {
    /// Compares names byte by byte, as the nodes do. Swift's `String` would treat composed and decomposed "é" as equal.
    @usableFromInline package static func == (a: LockKey, b: LockKey) -> Bool {
        guard a.hash == b.hash else { return false }
        return a.name.utf8.elementsEqual(b.name.utf8)
    }

    @usableFromInline package func hash(into hasher: inout Hasher) { hasher.combine(hash) }
}
