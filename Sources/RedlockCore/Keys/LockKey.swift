/// The name of a lock's key on the nodes, and the names of the keys that belong to it.
package struct LockKey: Sendable {
    /// The longest name, in bytes. Redis would take 512 MiB, but a name that long is a mistake.
    package static let byteLimit = 64 << 10

    /// Begins the name of a lock's fencing counter.
    package static let fencePrefix: StaticString = "redlock.fence:"

    /// Begins the name of the line of clients that wait for a lock.
    package static let linePrefix: StaticString = "redlock.line:"

    /// Begins the name of what these clients want to store when it is their turn.
    package static let turnPrefix: StaticString = "redlock.turn:"

    /// Begins the name of the set of those who share a lock.
    package static let readersPrefix: StaticString = "redlock.readers:"

    /// Begins the name of the channel on which a client learns that it has a lock.
    package static let inboxPrefix: StaticString = "redlock.inbox:"

    /// Begins the name of the mark that an operator took the lock away from a holder. The removed value ends the name, so that no
    /// extension of that holder stores it again.
    package static let brokenPrefix: StaticString = "redlock.broken:"

    /// The key under which an operator leaves the run id of a server that has forgotten no lock. One for the whole server.
    package static let admittedName: StaticString = "redlock.admitted"

    /// Why a name that `isReserved` cannot be a lock's, and what to do.
    package static let besideFault =
        "names that begin with \(fencePrefix), \(linePrefix), \(turnPrefix), \(readersPrefix), \(brokenPrefix) or \(admittedName) are reserved; choose another name"

    package let name: String

    package init(_ name: String) { self.name = name }

    /// Whether the name has a reserved prefix, so it cannot be a lock's name.
    package static func isReserved(_ name: some Sequence<UInt8>) -> Bool {
        // Saves the six comparisons for nearly every name.
        guard name.starts(with: "redlock.".utf8) else { return false }
        return [fencePrefix, linePrefix, turnPrefix, readersPrefix, brokenPrefix, admittedName].contains {
            $0.withUTF8Buffer { name.starts(with: $0) }
        }
    }

    package var isReserved: Bool { Self.isReserved(name.utf8) }

    /// The same on every machine and in every process, so that a resource is always served by the same lane (FNV-1a).
    package var hash: UInt64 {
        name.utf8.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x0000_0100_0000_01B3 }
    }

    package var fenceName: String { "\(Self.fencePrefix)\(name)" }
    package var lineName: String { "\(Self.linePrefix)\(name)" }
    package var turnName: String { "\(Self.turnPrefix)\(name)" }
    package var readersName: String { "\(Self.readersPrefix)\(name)" }
    package func brokenName(of value: String) -> String { "\(Self.brokenPrefix)\(name):\(value)" }
}

extension LockKey: Hashable {
    /// Compares bytes, as the nodes do. Swift's strings are equal also where "é" is one character in one and two in the other.
    package static func == (a: LockKey, b: LockKey) -> Bool { a.name.utf8.elementsEqual(b.name.utf8) }
    package func hash(into hasher: inout Hasher) { hasher.combine(hash) }
}
