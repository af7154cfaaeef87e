/// Parses the RESP commands that a client sends, however their bytes are split into pieces.
package struct CommandReader: Sendable {
    /// A length that has reached this value may have no further digit, so it cannot overflow.
    private static let lengthLimit = 1 << 29

    private var bytes: [UInt8] = []
    private var position = 0

    package init() {}

    package mutating func feed(_ more: some Sequence<UInt8>) {
        if position > 0, position == bytes.count {
            bytes.removeAll(keepingCapacity: true)
            position = 0
        }
        bytes.append(contentsOf: more)
    }

    /// Returns the arguments of the next complete command; nil if more bytes are needed.
    ///
    /// - Throws: `NotACommand` if the bytes are malformed. The reader cannot be used after that.
    package mutating func next() throws(NotACommand) -> [[UInt8]]? {
        var cursor = position
        guard let count = try header(UInt8(ascii: "*"), &cursor) else { return nil }
        var arguments: [[UInt8]] = []
        for _ in 0..<count {
            guard let length = try header(UInt8(ascii: "$"), &cursor) else { return nil }
            let endOfLine = cursor + length + "\r\n".utf8.count
            guard endOfLine <= bytes.count else { return nil }
            arguments.append(Array(bytes[cursor..<cursor + length]))
            cursor = endOfLine
        }
        position = cursor
        return arguments
    }

    /// Parses a line such as `*3` or `$5`, advances the cursor past it, and returns its number; nil if the line is
    /// incomplete.
    private func header(_ typeByte: UInt8, _ cursor: inout Int) throws(NotACommand) -> Int? {
        guard cursor < bytes.count else { return nil }
        guard bytes[cursor] == typeByte else { throw NotACommand() }
        var index = cursor + 1
        var number = 0
        while index < bytes.count, bytes[index] != UInt8(ascii: "\r") {
            let digit = Int(bytes[index]) - Int(UInt8(ascii: "0"))
            guard (0...9).contains(digit), number < Self.lengthLimit else { throw NotACommand() }
            number = number * 10 + digit
            index += 1
        }
        guard index + 1 < bytes.count else { return nil }
        cursor = index + 2
        return number
    }

    /// The error for bytes that are not a RESP array of bulk strings.
    package struct NotACommand: Error {}
}
