import CommandOutput

/// The interactive state of `redlock watch`: sort order, filter, scroll position and pause. Pure.
struct WatchViewState: Sendable, Hashable {
    /// The sort order of the locks: problems first, by name, soonest expiry first, longest held first, or most grants
    /// first.
    enum Sort: String, Sendable, CaseIterable { case state, name, ttl, held, grants }

    private(set) var sort = Sort.state
    private(set) var isReversed = false
    /// The text that a lock's name must contain for the lock to be shown.
    private(set) var filter = ""
    private(set) var isEditingFilter = false
    /// The number of locks that are scrolled off the top.
    private(set) var scroll = 0
    private(set) var isPaused = false

    /// Applies a key press. Returns false if the key quits the program.
    mutating func press(_ key: TerminalKey) -> Bool {
        if isEditingFilter {
            edit(key)
            return true
        }
        switch key {
        case .character("q"), .character("Q"): return false
        case .character("s"):
            let all = Sort.allCases
            sort = all[((all.firstIndex(of: sort) ?? 0) + 1) % all.count]
        case .character("r"): isReversed.toggle()
        case .character("/"): isEditingFilter = true
        case .character(" "): isPaused.toggle()
        case .character("j"), .down: scroll += 1
        case .character("k"), .up: scroll = max(0, scroll - 1)
        case .character("g"): scroll = 0
        case .escape:
            filter = ""
            scroll = 0
        case .character, .enter, .backspace: break
        }
        return true
    }

    private mutating func edit(_ key: TerminalKey) {
        switch key {
        case .character(let character): filter.append(character)
        case .backspace: if !filter.isEmpty { filter.removeLast() }
        case .enter: isEditingFilter = false
        case .escape:
            filter = ""
            isEditingFilter = false
        case .up, .down: break
        }
        scroll = 0
    }

    mutating func limitScroll(to most: Int) { scroll = min(scroll, max(0, most)) }

    /// The model's locks, filtered and sorted for display.
    func locks(of model: WatchModel) -> [WatchedLock] {
        let shown = model.locks.values.filter { filter.isEmpty || Escaping.name($0.reading.title).contains(filter) }
        let sorted = shown.sorted { a, b in
            let first = rank(a)
            let second = rank(b)
            // Locks of equal rank are ordered by name.
            return first != second ? first < second : a.reading.resource < b.reading.resource
        }
        return isReversed ? sorted.reversed() : sorted
    }

    /// The sort key of a lock in the current order. Lower ranks come first.
    private func rank(_ lock: WatchedLock) -> Int64 {
        switch sort {
        case .name: return 0
        case .state:
            return switch lock.reading.verdict {
            case .split: lock.isSplit ? 0 : 4
            case .unknown, .quarantined: 1
            case .held: lock.reading.kind == .cooldown ? 3 : 2
            case .free: 4
            }
        case .ttl: if case .held(_, _, let left?) = lock.reading.verdict { return left.milliseconds } else { return .max }
        case .held: return lock.heldSince?.milliseconds ?? .max
        case .grants: return -Int64(lock.grants)
        }
    }
}
