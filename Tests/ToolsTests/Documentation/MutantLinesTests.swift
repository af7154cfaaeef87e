import Foundation
import RedisServers
import TestSupport
import Testing

/// Each mutant quotes the source lines that it replaces. This suite finds outdated quotes without building any mutant.
@Suite(.takesTurns) struct MutantLinesTests {
    @Test func `the lines that each mutant changes are there, and only once`() throws {
        let script = Repository.root.appending(path: "Fixtures/mutants/run").path
        let result = try CapturedProcess.run("/usr/bin/env", ["bash", script, "check"])
        #expect(result.status == 0, "\(result.output)\(result.errors)")
    }
}
