import Foundation

/// Reads standard input without stdio.
///
/// `readLine` holds the lock of `stdin` while it waits. In newer versions of glibc, `exit` waits for that lock, so no other
/// thread could end the process.
package enum StandardInput {
    /// Blocks until a line has arrived, and returns it without its line break. Returns nil at the end of the input.
    package static func nextLine() -> String? {
        var line: [UInt8] = []
        while let byte = nextByte() {
            if byte == UInt8(ascii: "\n") { return String(decoding: line, as: UTF8.self) }
            if byte != UInt8(ascii: "\r") { line.append(byte) }
        }
        return line.isEmpty ? nil : String(decoding: line, as: UTF8.self)
    }

    private static func nextByte() -> UInt8? {
        var byte: UInt8 = 0
        while true {
            let count = read(STDIN_FILENO, &byte, 1)
            if count == 1 { return byte }
            if count == 0 || errno != EINTR { return nil }
        }
    }
}
