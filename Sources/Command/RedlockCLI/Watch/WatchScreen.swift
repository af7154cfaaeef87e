import CommandOutput
import Foundation
import RedlockCore

/// Renders the full-screen view of `redlock watch` as lines of text. Pure: the same model, view state and size give the
/// same lines.
struct WatchScreen {
    typealias Line = (text: String, style: Terminal.Style?)

    let model: WatchModel
    let view: WatchViewState
    let pattern: String
    let width: Int
    let height: Int
    var zone = TimeZone.current

    /// The colour of an event, and of a node that has entered that state. Nil is the default colour.
    private static func style(of event: WatchEvent.Kind) -> Terminal.Style? {
        switch event {
        case .lock(.expired), .lock(.lost), .node(.unfit), .node(.unreachable): .red
        case .lock(.contended), .node(.quarantined), .node(.unseen): .yellow
        case .lock(.cooldown): .faint
        default: nil
        }
    }

    private static func style(of verdict: LockVerdict) -> Terminal.Style? {
        switch verdict {
        case .unknown: .red
        case .quarantined, .split: .yellow
        case .free: .faint
        case .held: verdict.cooldown == nil ? nil : .faint
        }
    }

    /// The rendered screen: exactly `height` lines, none wider than `width`.
    var lines: [Line] {
        let summary = wrapped(model.headline, width: width).prefix(height < 12 ? 2 : 3).map {
            Line($0, model.summary.hasQuorum && model.sample.coverage != .blind ? nil : .red)
        }
        // On a small screen, locks take priority over nodes, and nodes over events.
        var left = height - 2 - summary.count
        let nodes = left >= 4 + model.nodes.count ? [Line("", nil)] + nodeLines : []
        left -= nodes.count
        let eventCount = left >= 9 ? min(10, left / 3) : 0
        var lines =
            [title] + summary + nodes + [Line("", nil)]
            + lockLines(rows: left - 2 - (eventCount > 0 ? eventCount + 2 : 0))
        if eventCount > 0 {
            // Events stay at the bottom of the screen.
            lines += blank(height - lines.count - eventCount - 2) + [Line("EVENTS", .bold)]
            lines += model.events.suffix(eventCount).reversed().map { Line($0.line(zone), Self.style(of: $0.event)) }
        }
        lines = Array(lines.prefix(max(0, height - 1)))
        return (lines + blank(height - 1 - lines.count) + [Line(footer, .faint)]).suffix(max(height, 0)).map {
            Line($0.text.columns > width ? $0.text.prefix(columns: max(0, width - 1)) + "…" : $0.text, $0.style)
        }
    }

    private func blank(_ count: Int) -> [Line] { Array(repeating: Line("", nil), count: max(0, count)) }

    private var title: Line {
        let left =
            "redlock watch" + (pattern == "*" ? "" : " \(Escaping.name(pattern))") + (view.isPaused ? " (paused)" : "")
        let time = clockTime(model.sample.batch.date, zone)
        return Line(
            left.columns + time.columns < width ? left + time.padded(left: width - left.columns) : left, .reversed)
    }

    private var nodeLines: [Line] {
        let table = Table("NODE", "STATE", "RTT", "ROUND TRIPS", nodes: model.nodes) { node in
            [
                node.vote, Duration.microseconds(node.roundTripUs ?? 0).latency,
                Sparkline.text(model.roundTrips[node.node] ?? []),
            ]
        }
        // A node whose locks cannot be read still votes, so it gets no warning colour.
        let styles = model.nodes.map { node -> Terminal.Style? in
            guard let state = node.state else { return .faint }
            return state == .unseen ? nil : Self.style(of: .node(state))
        }
        return zip(table.lines(), [.bold] + styles).map { Line($0, $1) }
    }

    private func lockLines(rows: Int) -> [Line] {
        let locks = view.locks(of: model)
        let shown = locks.dropFirst(view.scroll).prefix(max(0, rows))
        let styles = [Terminal.Style.bold] + shown.map { Self.style(of: $0.reading.verdict) }
        var lines = zip(lockTable(shown), styles).map { Line($0, $1) }
        if locks.isEmpty {
            lines.append(Line(emptyMessage, .faint))
        } else if locks.count > view.scroll + shown.count, lines.count > 1 {
            lines[lines.count - 1] = Line("… \(locks.count - view.scroll - shown.count + 1) more", .faint)
        }
        return Array(lines.prefix(max(0, rows + 1)))
    }

    /// A part of a fencing token is useless, so if that last column does not fit, the holders get its room.
    private func lockTable(_ locks: ArraySlice<WatchedLock>) -> [String] {
        func lines(holderWidth: Int, dropping dropped: Int) -> [String] {
            var table = Table(["LOCK", "STATE", "HOLDER", "TTL", "NODES", "HELD", "WAIT", "FENCING"].dropLast(dropped))
            for lock in locks { table.add(cells(of: lock, holderWidth: holderWidth).dropLast(dropped)) }
            return table.lines()
        }
        func spareColumns(_ lines: [String]) -> Int { width - (lines.map(\.columns).max() ?? 0) }
        let usual = min(max(width - 70, 10), 40)
        let whole = lines(holderWidth: usual, dropping: 0)
        guard spareColumns(whole) < 0 else { return whole }
        return lines(holderWidth: usual + max(spareColumns(lines(holderWidth: usual, dropping: 1)), 0), dropping: 1)
    }

    /// A lock in an uncertain state shows its last known holders. The number of readers is never shortened.
    private func holders(of lock: WatchedLock, width: Int) -> String {
        if lock.reading.kind == .cooldown, case .held(let value, _, _) = lock.reading.verdict {
            return Escaping.holder(value).shortened(to: width)
        }
        guard lock.reading.verdict.name != .split, !lock.tenures.isEmpty else { return "-" }
        let names = lock.tenures.map { Escaping.holder($0.value) }.joined(separator: ", ")
        guard lock.tenures.allSatisfy({ $0.isShare && $0.value != LockValue.shared }) else { return names.shortened(to: width) }
        let count = "shared by \(lock.tenures.count)"
        let room = width - "\(count): ".columns
        return room < 8 ? count : "\(count): \(names.shortened(to: room))"
    }

    private func cells(of lock: WatchedLock, holderWidth: Int) -> [String] {
        let reading = lock.reading
        // The rest of the row needs about 65 terminal columns.
        let name = Escaping.name(reading.title).shortened(to: max(width - 65, 12))
        let waiting = "\(reading.waiters.count)"
        if reading.isTurnstile { return [name, reading.label, "-", "-", "-", "-", waiting, "-"] }
        var nodes = "-"
        var ttl = "-"
        if case .held(_, let count, let atLeast) = reading.verdict {
            nodes = "\(count)/\(model.nodes.count)"
            ttl = atLeast?.text ?? "never"
        }
        let isChanging = reading.verdict.name == .split && !lock.isSplit
        // The lock was granted before the read that first found it.
        let held = lock.heldSince.map { "≥\(max(model.elapsed - $0, .zero).text)" }
        return [
            name, isChanging ? "changing" : reading.label, holders(of: lock, width: holderWidth), ttl, nodes, held ?? "-",
            waiting, reading.fencingToken.map { "\($0)" } ?? "-",
        ]
    }

    /// The message for an empty table of locks. It makes no claim about locks that were not read.
    private var emptyMessage: String {
        let name = view.filter.isEmpty ? "" : " with \(Escaping.name(view.filter)) in their names"
        if model.sample.isTruncated {
            return "unknown: there may be locks\(name), but not among the \(model.locks.count) that are read"
        }
        return switch model.sample.coverage {
        case .all: "no locks\(name)" + (ResourceName.semaphoreHint(forPattern: pattern).map { "; \($0)" } ?? "")
        case .part: "no locks\(name) found so far"
        case .blind: "unknown: there may be locks\(name), but too few nodes can tell"
        }
    }

    private var footer: String {
        if view.isEditingFilter { return "filter: \(Escaping.visible(view.filter))_   enter keeps it, esc clears it" }
        let filter = view.filter.isEmpty ? "/ filter" : "/ filter: \(Escaping.visible(view.filter)) (esc clears)"
        return
            "q quit  s sort: \(view.sort.rawValue)  r \(view.isReversed ? "reversed" : "reverse")  \(filter)  ↑↓ scroll  space pause"
    }
}

extension WatchModel {
    /// A one-line summary: voting nodes, lock counts, and rates.
    var headline: String {
        let now = summary
        guard nodes.contains(where: { $0.state != nil }) else { return "asking the nodes" }
        if !now.hasQuorum, now.voting + sample.denying >= now.quorum { return "cannot see the locks: this user is missing a permission" }
        var parts = now.hasQuorum ? [] : ["NO LOCK CAN BE ACQUIRED"]
        let voters = NodeShare(now.voting, of: now.nodes).subject(of: "vote", "votes")
        parts.append(now.nodes == 1 ? voters : "\(voters), quorum \(now.quorum)")
        guard sample.coverage != .blind else {
            return (parts + ["cannot see which locks are held or lost"]).joined(separator: " · ")
        }
        let counts = [
            "\(now.complete ? "" : "at least ")\(now.held - now.cooldowns) held", now.cooldowns > 0 ? "\(now.cooldowns) in cooldown" : nil,
            "\(now.waiting) waiting", now.contended > 0 ? "\(now.contended) split" : nil, now.unknown > 0 ? "\(now.unknown) unknown" : nil,
        ]
        parts.append(counts.compactMap(\.self).joined(separator: ", "))
        if sample.coverage == .part { parts.append("not all keys were searched") }
        if sample.isTruncated { parts.append("more locks than --limit, the others are unknown") }
        parts.append(String(format: "seen: %.1f grants/s, %.1f losses/s", now.grantsPerS, now.lossesPerS))
        return parts.joined(separator: " · ")
    }
}

/// Renders round-trip times as a row of block characters.
enum Sparkline {
    private static let bars = Array("▁▂▃▄▅▆▇█")

    /// One bar for each round trip, on a logarithmic scale from 0.1 ms to 1 s. A missing answer is shown as ×.
    static func text(_ roundTrips: [Duration?]) -> String {
        String(
            roundTrips.map { time in
                guard let time else { return "×" }
                // Two steps for each power of ten.
                let height = (log10(max(time / .microseconds(100), 1)) * 2).rounded(.up)
                return bars[min(Int(height), bars.count - 1)]
            })
    }
}
