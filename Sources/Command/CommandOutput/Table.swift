/// A text table with aligned columns and a row of titles.
package struct Table: Sendable {
    /// A column's title and alignment. A string literal is left-aligned; use `.right("SECONDS")` for numbers.
    package struct Column: ExpressibleByStringLiteral, Sendable {
        fileprivate let title: String
        fileprivate var isRightAligned = false

        package init(stringLiteral title: String) { self.title = title }

        package static func right(_ title: String) -> Column {
            var column = Column(stringLiteral: title)
            column.isRightAligned = true
            return column
        }
    }

    private let columns: [Column]
    /// The table's rows that have not been printed yet. At first, that is only the row of column titles.
    private var rows: [[String]]
    /// For each column, the display width of its widest cell so far.
    private var widths: [Int]
    /// Whether the first column has names that the reader will copy, so that none may be shortened.
    private var keepsNamesWhole = false

    private static let gap = "  "
    private static let minimumFirstColumnWidth = 12
    /// A whole name that is wider than this does not widen its column, or one long name would pad every other row.
    private static let widestAlignedName = 60

    package init(_ columns: Column...) { self.init(columns) }

    package init(_ columns: [Column]) {
        self.columns = columns
        rows = [columns.map(\.title)]
        widths = columns.map(\.title.columns)
    }

    /// Creates a table whose first column has names, which it never shortens or breaks.
    package init(ofNames columns: [Column]) {
        self.init(columns)
        keepsNamesWhole = true
    }

    /// Appends a row. If it has fewer cells than the table has columns, its last cell spans the remaining columns.
    package mutating func add(_ cells: String...) { add(cells) }

    package mutating func add(_ cells: [String]) {
        rows.append(cells)
        let aligned = cells.count < columns.count ? cells.dropLast() : cells[...]
        for (column, cell) in aligned.enumerated() {
            let width = cell.columns
            if keepsNamesWhole, column == 0, width > Self.widestAlignedName { continue }
            widths[column] = max(widths[column], width)
        }
    }

    /// Renders the table. If `width` is too small, the first column is narrowed, and the last cell of a row wraps.
    package func lines(width: Int = .max) -> [String] {
        let between = widths.dropFirst().dropLast().reduce(0) { $0 + $1 + Self.gap.count }
        let right = max(between + min(widths.last ?? 0, minimumTextWidth), minimumTextWidth) + Self.gap.count
        var widths = widths
        widths[0] = min(widths[0], max(width - right, Self.minimumFirstColumnWidth))
        return rows.flatMap { row in
            let overflows = keepsNamesWhole && row[0].columns > widths[0]
            return overflows ? lines(ofOverflowing: row, widths, width) : lines(of: row, widths, width)
        }
    }

    /// Renders the rows that were added since the last call, so that a long table can be printed while it grows. The
    /// first call includes the titles.
    package mutating func nextLines(width: Int = .max) -> [String] {
        defer { rows = [] }
        return lines(width: width)
    }

    /// Renders a row whose name is wider than its column. The other cells follow on its line if they fit, and otherwise below.
    private func lines(ofOverflowing row: [String], _ widths: [Int], _ width: Int) -> [String] {
        let oneLine = lines(of: row, [row[0].columns] + widths.dropFirst(), .max)
        if oneLine[0].columns <= width { return oneLine }
        return [row[0]] + lines(of: [""] + row.dropFirst(), widths, width)
    }

    private func lines(of row: [String], _ widths: [Int], _ width: Int) -> [String] {
        func aligned(_ column: Int) -> String {
            let cell = row[column].shortened(to: widths[column])
            return columns[column].isRightAligned ? cell.padded(left: widths[column]) : cell.padded(to: widths[column])
        }
        let last = row.count - 1
        let head = (0..<last).map { aligned($0) + Self.gap }.joined()
        let text = row.count == columns.count && columns[last].isRightAligned ? aligned(last) : row[last]
        // A text that spans columns goes below its row if less than half of the line is left for it.
        let isSqueezed = row.count < columns.count && head.columns > width / 2 && text.columns > width - head.columns
        let lines = isSqueezed ? [head] + wrapped(text, width: width, after: Self.gap) : wrapped(text, width: width, after: head)
        return lines.map { line in
            String(line[...(line.lastIndex { $0 != " " } ?? line.startIndex)])
        }
    }
}

/// Word-wraps a text. The first line begins with `head`, and the other lines are indented by its width.
///
/// Commands in backticks are never broken, so that they can be copied. Names in quotes are broken only if no line can hold them.
package func wrapped(_ text: String, width: Int, after head: String = "") -> [String] {
    // On a narrow terminal, overlong lines are better than one word a line. A wide character needs two columns.
    let available = max(width - head.columns, min(minimumTextWidth, width), 2)
    guard text.columns > available else { return [head + text] }
    var lines = [""]
    for (text, isCommand) in words(in: text) {
        var word = text[...]
        if lines[lines.count - 1].columns + 1 + word.columns > available, lines != [""] { lines.append("") }
        while !isCommand, case let fitting = word.prefix(columns: available), fitting.endIndex < word.endIndex {
            // One grapheme cluster can be wider than the line: a client's name may combine a hundred letters in one.
            let part = fitting.isEmpty ? word.prefix(1) : fitting
            lines[lines.count - 1] = String(part)
            lines.append("")
            word = word[part.endIndex...]
        }
        lines[lines.count - 1] += lines[lines.count - 1].isEmpty ? word : " \(word)"
    }
    if lines.last == "" { lines.removeLast() }
    let margin = String(repeating: " ", count: head.columns)
    return lines.enumerated().map { ($0.offset == 0 ? head : margin) + $0.element }
}

/// Splits a text at each single space outside backticks and quotes. A line break can stand for one space, but not for several.
private func words(in text: String) -> [(text: String, isCommand: Bool)] {
    let bytes = Array(text.utf8)
    let (space, backtick, quote, backslash) = (UInt8(ascii: " "), UInt8(ascii: "`"), UInt8(ascii: "\""), UInt8(ascii: "\\"))
    func isSpace(_ index: Int) -> Bool { bytes.indices.contains(index) && bytes[index] == space }
    func closingQuote(after start: Int) -> Int? {
        var index = start + 1
        while index < bytes.count, bytes[index] != quote { index += bytes[index] == backslash ? 2 : 1 }
        return index < bytes.count ? index : nil
    }
    var words: [(text: String, isCommand: Bool)] = []
    var (start, index, isCommand) = (0, 0, false)
    while index <= bytes.count {
        if index == bytes.count || isSpace(index) && !isSpace(index - 1) && !isSpace(index + 1) {
            if start < index { words.append((String(decoding: bytes[start..<index], as: UTF8.self), isCommand)) }
            (start, isCommand) = (index + 1, false)
        } else if bytes[index] == backtick, let end = bytes[(index + 1)...].firstIndex(of: backtick) {
            isCommand = isCommand || bytes[index..<end].contains(space)
            index = end
        } else if bytes[index] == quote, let end = closingQuote(after: index) {
            index = end
        }
        index += 1
    }
    return words
}

/// The minimum width of wrapped text, in terminal columns, however deeply the text is indented.
private let minimumTextWidth = 24
