#if os(Linux)
import Foundation
import RedisServers
import TestSupport
import Testing

/// ICU adds about 40 MB to a deployment. One `import Foundation`, in our modules or in a dependency, is enough to link it.
@Suite(.takesTurns, .timeLimit(.minutes(1))) struct LinkedLibrariesTests {
    private let tests = URL(filePath: CommandLine.arguments[0])

    private func linksICU(_ program: URL) throws -> Bool {
        let result = try CapturedProcess.run("/usr/bin/ldd", [program.path])
        try #require(result.status == 0, "\(result.errors)")
        return result.output.contains("ICU")
    }

    @Test func `a program that imports Redlock and RedlockTesting runs a job without ICU`() throws {
        let service = tests.deletingLastPathComponent().appending(path: "PlainService")
        #expect(try CapturedProcess.run(service.path, []).output == "the job has run\n")
        #expect(try !linksICU(service))
        #expect(try linksICU(tests), "the check sees ICU where Foundation is imported")
    }
}
#endif
