import Foundation
import TestSupport

/// The golden files in Fixtures/cli. REDLOCK_RECORD=1 rewrites them.
enum Golden {
    static func text(_ name: String) throws -> String { try Repository.text("Fixtures/cli/\(name)") }

    /// Compares the lines with a golden file. Returns nil if they match, and otherwise both texts.
    static func text(_ name: String, is lines: [String]) throws -> String? {
        let file = Repository.root.appending(path: "Fixtures/cli/\(name)")
        let text = lines.map { $0 + "\n" }.joined()
        if ProcessInfo.processInfo.environment["REDLOCK_RECORD"] != nil { try text.write(to: file, atomically: true, encoding: .utf8) }
        let expected = try Self.text(name)
        return text == expected ? nil : "expected\n\(expected)\ngot\n\(text)"
    }
}
