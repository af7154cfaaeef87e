/// A lock implementation under measurement, which acquires and releases locks in a loop.
protocol Contestant: Sendable {
    var name: String { get }
    /// Runs acquire-release cycles for about `seconds`, and returns the measurements.
    func run(seconds: Double) async throws -> Trial
}
