import Foundation
import RedisServers
import TestSupport

/// Builds a fault-injection library for LD_PRELOAD.
enum Preload {
    static var isPossible: Bool { NodeClocks.missing == nil }

    /// Compiles `Fixtures/failures/NAME.c`, and calls `body` with the path of the library.
    static func with(_ name: String, _ body: (String) async throws -> Void) async throws {
        try await withTemporaryFolder { folder in
            let library = folder.appending(path: "\(name).so").path
            let source = Repository.root.appending(path: "Fixtures/failures/\(name).c").path
            try await CCompiler.buildLibrary(library, from: source)
            try await body(library)
        }
    }
}
