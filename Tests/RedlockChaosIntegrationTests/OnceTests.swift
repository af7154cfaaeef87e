import Foundation
import TestSupport
import Testing

/// `redlock-chaos once` on real servers.
@Suite(.takesTurns) struct OnceTests {
    private struct Case: Decodable {
        let frozen, rounds, one, nobody, several: Int
    }

    @Test("With one of three servers frozen, the job of each round runs exactly once")
    func frozen() async throws {
        let result = try await ChaosProgram.run(
            "once", "--nodes", "3", "--dead", "0", "--frozen", "1", "--connected", "--processes", "5", "--rounds", "30", "--json")
        let line = try #require(result.output.split(separator: "\n").first { $0.hasPrefix("{") }, "\(result.output)")
        let counts = try JSONDecoder().decode(Case.self, from: Data(line.utf8))
        #expect(counts.frozen == 1 && counts.rounds == 30)
        #expect(counts.one == 30 && counts.nobody == 0 && counts.several == 0, "\(result.output)")
        #expect(result.status == 0)
    }

    @Test("Between regions, the job of each round runs exactly once", .long, arguments: ["0", "1"])
    func regions(dead: String) async throws {
        let result = try await ChaosProgram.run(
            "once", "--nodes", "3", "--dead", dead, "--round-trip", "80", "--connected", "--processes", "3", "--rounds", "10", "--json")
        let line = try #require(result.output.split(separator: "\n").first { $0.hasPrefix("{") }, "\(result.output)")
        #expect(try JSONDecoder().decode(Case.self, from: Data(line.utf8)).one == 10, "\(result.output)")
        #expect(result.status == 0)
    }

    @Test("Dead and frozen servers must leave a majority")
    func majority() async throws {
        let result = try await ChaosProgram.run("once", "--nodes", "3", "--dead", "1", "--frozen", "1")
        #expect(result.status == 64 && result.output.contains("--frozen"), "\(result.output)")
    }
}
