/// The lines of a `Transcript` that a verdict may print: its end, and the *moments* at which a holder was frozen and came back.
struct Excerpts: Sendable {
    typealias Line = (number: Int, text: String)

    private static let tailLength = 20
    /// How many lines are kept on each side of a moment's start and end.
    private static let context = 3
    /// More moments would bury the verdict. The file has them all.
    private static let momentLimit = 8

    private var latest: [Line] = []
    private var kept: [Int: String] = [:]
    private var keepsUntil = 0
    private var moments: [[Int]] = []
    private var omittedMoments = 0

    private var count: Int { latest.last?.number ?? 0 }

    var tail: [String] { latest.map(\.text) }

    mutating func add(_ text: String) {
        latest = latest.suffix(Self.tailLength - 1) + [(count + 1, text)]
        if count <= keepsUntil { kept[count] = text }
    }

    /// Returns the number of the last line, which may become the start of a moment.
    mutating func mark() -> Int {
        guard moments.count < Self.momentLimit else { return count }
        for line in latest.suffix(Self.context + 1) { kept[line.number] = line.text }
        keepsUntil = count + Self.context
        return count
    }

    /// Ends a moment at the last line.
    mutating func keepMoment(since start: Int) {
        let end = mark()
        if moments.count < Self.momentLimit { moments.append([start, end]) } else { omittedMoments += 1 }
    }

    /// The lines around the moments and the very last ones, with an ellipsis for each gap. Nil if there was no moment.
    var aroundMoments: [String]? {
        guard !moments.isEmpty else { return nil }
        var shown = kept.filter { line in moments.joined().contains { abs($0 - line.key) <= Self.context } }
        for line in latest.suffix(Self.context) { shown[line.number] = line.text }
        let lines = shown.sorted { $0.key < $1.key }.flatMap { number, text in
            number == count || shown[number + 1] != nil ? [text] : [text, "       …"]
        }
        return lines + (omittedMoments > 0 ? ["(the file has \(omittedMoments) more of these moments)"] : [])
    }
}
