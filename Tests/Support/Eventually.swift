/// Polls until `condition` is true. The timeout `limit` is generous, because only a failing test reaches it.
///
/// - Throws: ``TimedOut``, which names what was waited for.
package func eventually(
    _ what: String, within limit: Duration = .seconds(30), file: StaticString = #fileID, line: UInt = #line,
    _ condition: () async throws -> Bool
) async throws {
    let deadline = ContinuousClock.now + limit
    while try await !condition() {
        guard .now < deadline else { throw TimedOut(what: "\(what), at \(file):\(line)") }
        try await Task.sleep(for: .milliseconds(5))
    }
}

/// The error of a test that has waited in vain for a condition.
package struct TimedOut: Error {
    private let what: String

    package init(what: String) { self.what = what }
}
