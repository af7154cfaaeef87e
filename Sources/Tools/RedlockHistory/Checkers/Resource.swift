import RedlockCore

extension Checker {
    /// The purpose of the lock: the protected storage loses no update, and accepts nothing from a holder with a small fencing token.
    ///
    /// Decided from what the holders saw. Every value is unique and follows from the one that was read before. So if two values follow
    /// from the same one, an update was lost. An unconfirmed write counts only if somebody has read its value.
    package static let resource = Checker("protected resource", needs: [.writes]) { search in
        var lastRead: [Int: UInt64] = [:]
        var pending: [Int: Int] = [:]
        var writes: [Write] = []
        var reads: [(lease: HeldLease, at: Instant, value: UInt64)] = []
        for operation in search.operations {
            guard let lease = search.byID[operation.lease] else { continue }
            switch operation.what {
            case .read(let value):
                lastRead[lease.id] = value
                reads.append((lease, operation.at, value))
            case .writes(let value):
                pending[lease.id] = writes.count
                writes.append(Write(lease: lease, at: operation.at, from: lastRead[lease.id] ?? 0, value: value))
            case .wrote:
                guard let index = pending.removeValue(forKey: lease.id) else { continue }
                writes[index].isConfirmed = true
                lastRead[lease.id] = writes[index].value
            default: break
            }
        }

        let seen = Set(reads.map(\.value))
        var successors: [String: [UInt64: Write]] = [:]
        for write in writes where write.isConfirmed || seen.contains(write.value) {
            let resource = write.lease.resource
            guard let other = successors[resource, default: [:]].updateValue(write, forKey: write.from) else { continue }
            search.found(
                "an update of \(resource) was lost: lease \(other.lease.id) and lease \(write.lease.id) both changed what followed value #\(write.from)",
                at: max(other.at, write.at), other.lease.id, write.lease.id)
        }

        // A value with a larger token was shown to a smaller one, or overwritten by it.
        let writers = Dictionary(writes.map { ($0.value, $0.lease) }, uniquingKeysWith: { first, _ in first })
        let accesses = reads.map { ($0.lease, $0.at, $0.value, "read") }
        for (lease, at, value, kind) in accesses + writes.filter(\.isConfirmed).map({ ($0.lease, $0.at, $0.from, "write") }) {
            guard let writer = writers[value], lease.fence < writer.fence else { continue }
            search.found(
                "\(lease.resource) took a \(kind) with the stale fencing token \(lease.fence) of lease \(lease.id) after lease \(writer.id) had written with \(writer.fence)",
                at: at, writer.id, lease.id)
        }
    }

    private struct Write {
        let lease: HeldLease
        let at: Instant
        let from: UInt64
        let value: UInt64
        var isConfirmed = false
    }
}
