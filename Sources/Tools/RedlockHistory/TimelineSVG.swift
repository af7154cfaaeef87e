package import RedlockCore

/// A history as a picture. Each process has a row with its leases, and each node has a row with its keys, in the colours of their
/// processes. Faults are numbered lines, explained below. Two bars of the same resource above each other are two holders.
package struct TimelineSVG {
    private let history: History
    private let from: Instant
    private let until: Instant
    private let evidence: Evidence?
    private let keys: [NodeKey]
    /// When the clock of the picture begins.
    private let origin: Instant
    private let bands: [Band]
    private let marks: [Mark]
    private let width: Double
    private let left = 90.0

    /// Where a bar is.
    package enum Row: Hashable, Comparable, Sendable { case process(Int), node(Int) }

    /// A fault of one process or node, for as long as it lasted.
    package typealias Band = (row: Row, from: Instant, until: Instant, text: String, colour: String)

    /// Something that is explained below the picture.
    package typealias Mark = (at: Instant, text: String)

    /// Shows the time around a finding. Without one, it shows everything up to a little after the faults.
    package init(_ history: History, judgement: Judgement, margin: Nanoseconds) {
        guard let evidence = judgement.violated.flatMap({ $0.verdict.evidence.first }) else {
            let healed = history.operations.first { if case .healed = $0.what { true } else { false } }?.at
            let end = healed.map { min($0 + margin / 2, history.end) } ?? history.end
            self.init(history, until: end)
            return
        }
        let leases = history.leases.filter { evidence.leases.contains($0.id) }
        let first = min(leases.map(\.grantedAt).min() ?? evidence.at, evidence.at)
        let last = max(leases.map(\.reliedOnUntil).max() ?? evidence.at, evidence.at)
        self.init(
            history, from: max(first - margin, Instant(nanoseconds: 0)), until: min(last + margin / 2, history.end), evidence: evidence)
    }

    /// - Parameters:
    ///   - evidence: the violation to show; its leases are marked.
    ///   - origin: when the clock of the picture begins.
    ///   - marks: what the numbered lines stand for; by default the faults that the history names.
    package init(
        _ history: History, from: Instant = Instant(nanoseconds: 0), until: Instant? = nil, evidence: Evidence? = nil,
        origin: Instant = Instant(nanoseconds: 0), width: Double = 1280, bands: [Band] = [], marks: [Mark]? = nil
    ) {
        self.history = history
        self.evidence = evidence
        self.origin = origin
        self.width = width
        self.bands = bands
        let until = max(until ?? history.end, from + Nanoseconds(1))
        self.from = from
        self.until = until
        self.marks = (marks ?? history.operations.compactMap { one in one.what.faultText.map { (one.at, $0) } })
            .filter { from <= $0.at && $0.at <= until }
        keys = NodeKey.all(in: history)
    }

    /// The end of the opening tag, and the first element. Every timeline has them.
    private static let background = """
        font-family="monospace" font-size="11">
        <rect width="100%" height="100%" fill="white"/>
        """

    /// Whether a file that begins with `text` is a timeline.
    package static func isBeginning(_ text: String) -> Bool { text.hasPrefix("<svg ") && text.contains(background) }

    package var text: String {
        let processes = Set(history.operations.map(\.process).filter { $0 >= 0 })
        let rows = Set(processes.map(Row.process) + keys.map { Row.node($0.node) } + bands.map(\.row)).sorted()
        let bottom = 40 + 26 * rows.count
        var parts: [String] = []
        for (number, row) in rows.enumerated() {
            let top = 40 + 26 * number
            for band in bands where band.row == row { parts.append(bar(band.from, band.until, top, band.colour, title: band.text)) }
            switch row {
            case .process(let process):
                parts.append(Self.text("process \(process)", 6, top + 13))
                for lease in history.leases where lease.process == process {
                    parts.append(
                        bar(
                            lease.grantedAt, lease.reliedOnUntil, top, Self.colour(process), "\(lease.resource) #\(lease.id)",
                            title: "lease \(lease.id) on \(lease.resource), fencing token \(lease.fence)",
                            evidence?.leases.contains(lease.id) == true ? "stroke=\"#c00\" stroke-width=\"2.5\"" : ""))
                }
            case .node(let node):
                parts.append(Self.text("node \(node)", 6, top + 13))
                for key in keys where key.node == node {
                    parts.append(bar(key.from, key.until, top, Self.colour(key.process), title: "key of token #\(key.token)"))
                }
            }
        }
        for (index, mark) in marks.enumerated() {
            let (number, x, text) = (index + 1, x(mark.at), "\(time(mark.at)) ms  \(mark.text)")
            parts += [
                Self.line(x, x, 34, bottom, "#c33\" stroke-dasharray=\"3 3"),
                // In two heights, so that neighbours can be told apart.
                Self.text("\(number)", x, number % 2 == 0 ? 24 : 33, "#933", "text-anchor=\"middle\" font-size=\"9\""),
                Self.text("\(number)  \(text)", left, bottom + 44 + 15 * index, "#933"),
            ]
        }
        parts += axis(at: bottom)
        if let evidence { parts.append(Self.text(evidence.sentence, left, 16, "#c00", "font-weight=\"bold\"")) }
        return """
            <svg xmlns="http://www.w3.org/2000/svg" width="\(Int(width + left + 30))" height="\(bottom + 50 + 15 * marks.count)" \(Self.background)
            \(parts.filter { !$0.isEmpty }.joined(separator: "\n"))
            </svg>

            """
    }

    // MARK: Parts

    private func time(_ instant: Instant) -> String { (instant - origin).milliseconds }

    private func x(_ instant: Instant) -> Double {
        left + width * min(max(Double((instant - from).count) / Double((until - from).count), 0), 1)
    }

    private static func colour(_ process: Int) -> String { "hsl(\((process + 1) * 137 % 360),60%,72%)" }

    private func bar(
        _ start: Instant, _ end: Instant, _ top: Int, _ colour: String, _ caption: String = "", title: String, _ style: String = ""
    ) -> String {
        guard end > from, start < until else { return "" }
        let (x, width) = (x(start), max(x(end) - x(start), 0.8))
        let rectangle =
            "<rect x=\"\(Self.rounded(x))\" y=\"\(top)\" width=\"\(Self.rounded(width))\" height=\"18\" fill=\"\(colour)\" \(style)>"
            + "<title>\(Quoting.markup(title)), \(time(start)) to \(time(end)) ms</title></rect>"
        // About 7 points a letter.
        guard !caption.isEmpty, width > Double(caption.count * 7 + 6) else { return rectangle }
        return rectangle + Self.text(caption, x + 4, top + 13)
    }

    private func axis(at y: Int) -> [String] {
        // The largest of 1, 2 and 5 times a power of ten that gives at least five steps.
        let sizes = (3...17).flatMap { power in [1, 2, 5].map { $0 * (0..<power).reduce(1) { size, _ in size * 10 } } } as [Int64]
        let step = sizes.last { $0 <= (until - from).count / 5 } ?? 1_000
        let first = ((from - origin).count + step - 1) / step * step
        let steps = stride(from: first, through: (until - origin).count, by: Int(step)).flatMap { mark in
            let (x, text) = (x(origin + Nanoseconds(mark)), step >= 1_000_000 ? "\(mark / 1_000_000)" : Nanoseconds(mark).milliseconds)
            return [Self.line(x, x, y, y + 5, "#888"), Self.text("\(text) ms", x, y + 18, "#555", "text-anchor=\"middle\"")]
        }
        return [Self.line(left, left + width, y, y, "#888")] + steps
    }

    // MARK: Writing

    private static func line(_ x1: Double, _ x2: Double, _ y1: Int, _ y2: Int, _ stroke: String) -> String {
        "<line x1=\"\(rounded(x1))\" x2=\"\(rounded(x2))\" y1=\"\(y1)\" y2=\"\(y2)\" stroke=\"\(stroke)\"/>"
    }

    private static func text(_ text: String, _ x: Double, _ y: Int, _ fill: String = "#222", _ style: String = "") -> String {
        "<text x=\"\(rounded(x))\" y=\"\(y)\" fill=\"\(fill)\" \(style)>\(Quoting.markup(text))</text>"
    }

    private static func rounded(_ value: Double) -> Double { (value * 10).rounded() / 10 }
}

/// A key that a node had for some time.
private struct NodeKey {
    let node: Int
    let token: UInt64
    /// The process that tried this token; `world` if the history does not say.
    let process: Int
    let from: Instant
    var until: Instant

    /// Every key of a history. If the history does not say when a key ended, it lasts to the end.
    static func all(in history: History) -> [NodeKey] {
        var keys: [NodeKey] = []
        var owners: [UInt64: Int] = [:]
        let leases = history.leases
        var open: [StoredKey: Int] = [:]
        func end(_ key: StoredKey, at instant: Instant) {
            if let index = open.removeValue(forKey: key) { keys[index].until = min(keys[index].until, instant) }
        }
        for operation in history.operations {
            switch operation.what {
            case .tried(let token): owners[token] = operation.process
            case .died:
                // Nobody deletes the keys of a dead client, so they end with its leases.
                let ended = leases.filter { $0.process == operation.process && $0.endedAt == operation.at }
                guard let last = ended.map(\.validUntil).max() else { continue }
                for index in open.values where keys[index].process == operation.process {
                    keys[index].until = min(keys[index].until, max(last, operation.at))
                }
            case .stored(let node, let token):
                let key = StoredKey(node: node, token: token)
                end(key, at: operation.at)
                open[key] = keys.count
                keys.append(
                    NodeKey(node: node, token: token, process: owners[token] ?? Operation.world, from: operation.at, until: history.end))
            case .deleted(let node, let token, _), .takenAway(let node, let token):
                end(StoredKey(node: node, token: token), at: operation.at)
            default: break
            }
        }
        return keys
    }
}

extension Operation.What {
    /// What a line across the picture stands for.
    fileprivate var faultText: String? {
        switch self {
        case .note(let text): text
        case .stallBegins: "the servers of a busy lock stall"
        case .stallEnds: "the stall is over"
        case .healed: "healed: nothing fails from here on"
        case .outside(let assumption): "outside the model: \(assumption.sentence)"
        default: nil
        }
    }
}
