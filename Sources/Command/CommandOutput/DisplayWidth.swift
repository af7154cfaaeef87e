/// Measuring and padding text in terminal columns. Most East Asian characters and emoji take two columns, and combining
/// accents none.
extension StringProtocol {
    /// The display width in terminal columns. The text must not contain control characters.
    package var columns: Int {
        // Fast path for ASCII, which nearly all names are.
        if utf8.allSatisfy({ $0 < 0x80 }) { return utf8.count }
        return unicodeScalars.reduce(0) { $0 + $1.columns }
    }

    /// The longest prefix that fits in `most` terminal columns.
    package func prefix(columns most: Int) -> SubSequence {
        var used = 0
        return prefix { character in
            used += String(character).columns
            return used <= most
        }
    }

    /// Fits the text into `width` columns by replacing its middle with an ellipsis.
    package func shortened(to width: Int) -> String {
        guard columns > width, width > 0 else { return String(self) }
        let tail = (width - 1) / 2
        // The suffix is measured as a prefix of the reversed characters.
        return prefix(columns: width - 1 - tail) + "…" + String(String(reversed()).prefix(columns: tail).reversed())
    }

    /// The text left-aligned in `width` columns.
    package func padded(to width: Int) -> String { self + String(repeating: " ", count: Swift.max(width - columns, 0)) }

    /// The text right-aligned in `width` columns.
    package func padded(left width: Int) -> String {
        String(repeating: " ", count: Swift.max(width - columns, 0)) + self
    }
}

extension Unicode.Scalar {
    fileprivate var columns: Int {
        // A cell with one ellipsis is mostly ASCII, and the lookups below would show in the time of a long table.
        if (0x20...0x7E).contains(value) { return 1 }
        switch properties.generalCategory {
        case .nonspacingMark, .enclosingMark, .format: return 0
        default: break
        }
        // The vowel and the final consonant of a Hangul syllable are drawn inside the cell of its first consonant.
        if (0x1160...0x11FF).contains(value) || (0xD7B0...0xD7FB).contains(value) { return 0 }
        return properties.isEmojiPresentation || Self.wide.contains { $0.contains(value) } ? 2 : 1
    }

    /// The characters with East Asian Width W or F in Unicode 16, except emoji, which the standard library identifies.
    /// Ranges that are separated only by unassigned code points are merged.
    private static let wide: [ClosedRange<UInt32>] = [
        0x1100...0x115F, 0x2329...0x232A, 0x2630...0x2637, 0x268A...0x268F, 0x2E80...0x303E, 0x3041...0xA4C6,
        0xA960...0xA97C,
        0xAC00...0xD7A3, 0xF900...0xFAFF, 0xFE10...0xFE19, 0xFE30...0xFE6B, 0xFF01...0xFF60, 0xFFE0...0xFFE6,
        0x16FE0...0x1B2FB,
        0x1D300...0x1D376, 0x1F200...0x1F265, 0x1F947...0x1F9FF, 0x20000...0x3FFFD,
    ]
}
