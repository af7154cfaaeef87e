import Foundation
import TestSupport

/// The recorded interfaces and stored formats in Fixtures/promises.
enum Promises {
    static let folder = Repository.root.appending(path: "Fixtures/promises")

    /// The lines of a file without comments.
    static func lines(_ name: String) throws -> [String] {
        try String(contentsOf: folder.appending(path: name), encoding: .utf8)
            .split(separator: "\n").map(String.init).filter { !$0.hasPrefix("#") }
    }
}
