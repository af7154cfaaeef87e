import Foundation
import TestSupport
import Testing

/// Each mutant quotes the source lines that it replaces. This suite finds outdated quotes without building any mutant.
@Suite struct MutantLinesTests {
    @Test func `the lines that each mutant changes are there, and only once`() throws {
        let process = Process()
        let output = Pipe()
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = ["bash", Repository.root.appending(path: "Fixtures/mutants/run").path, "check"]
        process.standardOutput = output
        process.standardError = output
        try process.run()
        let text = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        process.waitUntilExit()
        #expect(process.terminationStatus == 0, "\(text)")
    }
}
