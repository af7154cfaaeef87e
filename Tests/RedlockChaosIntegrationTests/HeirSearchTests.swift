import Foundation
import TestSupport
import Testing

/// `redlock-chaos heirs` on real servers.
@Suite(.takesTurns, .timeLimit(.minutes(10))) struct HeirSearchTests {
    private struct Report: Decodable {
        struct Tally: Decodable {
            let withAllWrites: Int
            let lackingWrites: Int
        }

        let accepted: Tally
        let refused: [String: Tally]
    }

    @Test("Whatever an operator does, an accepted heir has every write")
    func clean() async throws {
        let result = try await ChaosProgram.run("heirs", "--seeds", "4", "--json")
        let line = try #require(result.output.split(separator: "\n").first { $0.hasPrefix("{") }, "\(result.output)")
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        let report = try decoder.decode(Report.self, from: Data(line.utf8))
        #expect(result.status == 0 && report.accepted.lackingWrites == 0, "\(result.output)")
        #expect(report.accepted.withAllWrites > 0 && report.refused.values.contains { $0.lackingWrites > 0 }, "\(result.output)")
    }

    @Test("Without the condition on snapshots, the search finds a false heir and tells its moves", .long)
    func broken() async throws {
        let result = try await ChaosProgram.run("heirs", "--seeds", "40", "--break")
        #expect(result.status == 1, "\(result.output)")
        #expect(result.output.contains("REPLICAOF") && result.output.contains("repeat: redlock-chaos heirs --from"), "\(result.output)")
    }
}
