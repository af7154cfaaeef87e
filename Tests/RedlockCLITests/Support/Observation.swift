import Foundation
import TestSupport

/// A file to which the tested commands append what they do, so that tests can check the order.
struct EventLog {
    let path = NSTemporaryDirectory() + "redlock-cli-\(UUID().uuidString).log"

    var lines: [String] {
        ((try? String(contentsOfFile: path, encoding: .utf8)) ?? "").split(separator: "\n").map(String.init)
    }

    /// Waits for a line.
    func wait(for line: String, seconds: Double = 30) async throws {
        try await eventually("the line \(line)", within: .seconds(seconds)) { lines.contains(line) }
    }

    /// Appends a line, which a tested command may be waiting for.
    func append(_ line: String) {
        guard let file = FileHandle(forWritingAtPath: path) else { return }
        file.seekToEndOfFile()
        file.write(Data("\(line)\n".utf8))
        try? file.close()
    }

    func remove() { try? FileManager.default.removeItem(atPath: path) }
}
