package import RedlockCore

// The problem: an operator can take ACL permissions from a connected client. If no lock is possible any more, the node
// cannot vote. If only one name is forbidden, the node is healthy. Both give the same `NOPERM`, and most users may not
// read their own ACL rules.
//
// The idea: a denied command concerns all locks. A denied key does so only if every other key that the client knows is
// denied too, and one of them used to be allowed. The client finds that out with commands that change nothing.
//
// An example: a user with `~orders/*` has locked `orders/1`, and is denied `stock`. The probe key is denied as well, but
// `orders/1` is not, so the node votes. After `resetkeys`, all three are denied, until one of them is allowed again.

/// The locks on which a coordinator can test its user's ACL permissions.
package struct KnownLocks {
    package struct Lock: Equatable {
        let key: LockKey
        /// Whether the lock also needs its fencing counter and `TIME`.
        let isFenced: Bool

        package init(_ key: LockKey, isFenced: Bool) {
            self.key = key
            self.isFenced = isFenced
        }
    }

    private static let grantedLimit = 4

    /// A key with the client's prefix that nobody locks.
    let probeKey: String
    private let fencesByDefault: Bool
    /// A few locks that were granted.
    private(set) var granted: [Lock] = []
    package var latestDenied: Lock?

    package init(probeKey: String, fencesByDefault: Bool) {
        self.probeKey = probeKey
        self.fencesByDefault = fencesByDefault
    }

    /// Whether a further grant would push out an earlier one.
    package var isFull: Bool { granted.count == Self.grantedLimit }

    package mutating func recordGrant(of lock: Lock) {
        guard !granted.contains(lock) else { return }
        if isFull { granted.removeFirst() }
        granted.append(lock)
    }

    var requested: [Lock] { granted + (latestDenied.map { [$0] } ?? []) }

    /// The lock of the probe key, which needs no more permissions than the client's own locks.
    var probe: Lock { Lock(LockKey(probeKey), isFenced: fencesByDefault && !requested.isEmpty && requested.allSatisfy(\.isFenced)) }

    /// A write that changes nothing, because its key does not exist.
    var writeProbe: [String] { ["SET", probeKey, "probe", "XX"] }
}

extension KnownLocks.Lock {
    /// A command that needs the permissions for this lock's keys. It changes nothing, because no holder has its token.
    package func probe(usesScripts: Bool) -> [String] {
        guard usesScripts else { return ["SET", key.name, "probe", "IFEQ", "probe", "PXAT", "1"] }
        let keys = isFenced ? [key.name, key.fenceName] : [key.name]
        return ["EVALSHA", LockScripts.raise.digest, "\(keys.count)"] + keys + [LockScripts.probeToken]
    }
}

/// One test of whether a node's user may take any lock: the commands, and the verdict from their replies. A pure value.
struct RightsCheck {
    enum Verdict {
        /// The user may take this lock.
        case allowed(KnownLocks.Lock)
        /// The user may take no lock, as this error reply shows.
        case denied(String)
        /// No key that the client knows is allowed, but the user may be meant for others.
        case unknown
    }

    let commands: [[String]]
    private let locks: [KnownLocks.Lock]
    /// Whether a denial of all of `locks` shows that the user has lost keys that it needs.
    private let areKeysTelling: Bool

    /// - Parameter wasProbeAllowed: whether the node has ever let the user write the probe key.
    init(of known: KnownLocks, usesScripts: Bool, wasProbeAllowed: Bool) {
        locks = [known.probe] + known.requested
        let hasGrant = !known.granted.isEmpty
        let hasDenial = known.latestDenied != nil
        // A user that is limited to some names may have lost only names that it no longer asks for.
        areKeysTelling = wasProbeAllowed ? hasGrant || hasDenial : hasGrant && hasDenial
        commands = [known.writeProbe, ["TIME"]] + locks.map { $0.probe(usesScripts: usesScripts) }
    }

    /// - Parameter replies: one for each of `commands`.
    func verdict(from replies: [RESPValue]) -> Verdict {
        let denials = replies.map(\.denial)
        if let writeDenial = denials[0], !NodeFault.deniesKey(writeDenial) { return .denied(writeDenial) }
        let timeDenial = denials[1]
        var verdict = Verdict.unknown
        for (lock, probeDenial) in zip(locks, denials.dropFirst(2)) {
            guard let denial = probeDenial ?? (lock.isFenced ? timeDenial : nil) else { return .allowed(lock) }
            if areKeysTelling || !NodeFault.deniesKey(denial) { verdict = .denied(denial) }
        }
        return verdict
    }
}

extension RESPValue {
    /// The text of an error that says that the user lacks an ACL permission; nil for any other reply.
    var denial: String? {
        if case .error(let text) = self, NodeFault.indicatesDenial(text) { text } else { nil }
    }

    /// Whether this error says that the user's ACL denies a key, and not the command.
    package var deniesKey: Bool { denial.map(NodeFault.deniesKey) ?? false }
}
