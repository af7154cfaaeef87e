/// Compiles the C libraries that tests and faults preload into a process.
package enum CCompiler {
    /// Swift's Ubuntu images have `clang`, but no `cc`.
    static func find() throws -> Program { try (try? Program("cc")) ?? Program("clang") }

    package static func buildLibrary(_ library: String, from source: String) async throws {
        _ = try await find().run(["-shared", "-fPIC", "-O1", "-o", library, source], seconds: 60)
    }
}
