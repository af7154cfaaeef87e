import RedlockCore

/// The checkers of the keys on the nodes.
extension Checker {
    /// Nobody deletes a key with another client's token.
    static let foreignRelease = Checker("no foreign release", needs: [.keys]) { search in
        for operation in search.operations {
            guard case .deleted(let node, let token, let by) = operation.what, token != by else { continue }
            search.found("node \(node) deleted the key of token \(token) because token \(by) was released", in: operation)
        }
    }

    /// No key is left at the end. After the faults, released keys are deleted at once, and do not wait for their expiry.
    static let orphans = Checker("no orphan key", needs: [.keySearch]) { search in
        var healing: (at: Instant, cleanWithin: Nanoseconds)?
        var owed: [UInt64: Instant] = [:]
        var tried: Set<UInt64> = []
        var stored: [StoredKey: Instant] = [:]
        var order: [StoredKey] = []
        let searchStart = search.operations.first { $0.what == .keysSearched }?.at
        for operation in search.operations {
            switch operation.what {
            case .quiet(let within), .healed(_, let within): healing = (operation.at, within)
            case .tried(let token) where healing != nil: tried.insert(token)
            case .stored(let node, let token) where tried.contains(token):
                let key = StoredKey(node: node, token: token)
                if stored[key] == nil { order.append(key) }
                stored[key] = operation.at
            case .tookBack(let token) where tried.contains(token): owed[token] = operation.at
            case .deleted(let node, let token, _):
                let key = StoredKey(node: node, token: token)
                // A key that `atLeast` has kept may be gone before a release for another node gives its token back.
                let storedAt = stored.removeValue(forKey: key)
                guard let healing, let storedAt, let owedAt = owed[token] else { continue }
                let late = operation.at - max(storedAt, owedAt)
                if late > healing.cleanWithin {
                    search.found(
                        "node \(node) kept the key of token \(token) for \(late.milliseconds) ms after it was given back", in: operation)
                }
            case .left(let node, let token):
                let sentence = "the key of token \(token) is still on node \(node), although its release is overdue"
                search.found(sentence, in: operation, awaitedSince: searchStart)
            default: break
            }
        }
        for key in order {
            guard let healing, let storedAt = stored[key], let owedAt = owed[key.token] else { continue }
            let since = max(storedAt, owedAt)
            guard search.history.end - since > healing.cleanWithin else { continue }
            search.found("the key of token \(key.token) was given back and never deleted from node \(key.node)", at: since)
        }
    }

    /// After a forced release, no extension of the former holder stores the lock again.
    static let removal = Checker("taken away for good", needs: [.keys, .forcedReleases]) { search in
        var taken: Set<StoredKey> = []
        for operation in search.operations {
            switch operation.what {
            case .takenAway(let node, let token): taken.insert(StoredKey(node: node, token: token))
            case .stored(let node, let token) where taken.contains(StoredKey(node: node, token: token)):
                search.found("node \(node) has the key of token \(token) again, which an operator had taken away", in: operation)
            default: break
            }
        }
    }

    /// A client that was shut down in order leaves no key, so the next holder need not wait.
    static let shutdown = Checker("nothing left after shutdown", isLiveness: true, needs: [.keys, .shutdowns]) { search in
        var owners: [UInt64: Int] = [:]
        var stored: Set<StoredKey> = []
        var due: [(at: Instant, process: Int, keys: [StoredKey])] = []
        for operation in search.operations {
            for late in due where late.at < operation.at {
                for key in late.keys where stored.contains(key) {
                    search.found("node \(key.node) still has a key of process \(late.process), whose client was shut down", at: late.at)
                }
            }
            due.removeAll { $0.at < operation.at }
            switch operation.what {
            // Another process with this number has keys of its own.
            case .died: owners = owners.filter { $0.value != operation.process }
            case .tried(let token): owners[token] = operation.process
            case .stored(let node, let token): stored.insert(StoredKey(node: node, token: token))
            case .deleted(let node, let token, _): stored.remove(StoredKey(node: node, token: token))
            case .closed(let within):
                let keys = stored.filter { owners[$0.token] == operation.process }.sorted { ($0.node, $0.token) < ($1.node, $1.token) }
                if !keys.isEmpty { due.append((operation.at + within, operation.process, keys)) }
            default: break
            }
        }
    }
}

/// The key of a token on one node.
struct StoredKey: Hashable {
    let node: Int
    let token: UInt64
}
