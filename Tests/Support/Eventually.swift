import RedisServers

/// The form of `eventually` that ends a test if `condition` stays false, or if the test is cancelled. The timeout `limit`
/// is generous, because only a failing test reaches it.
///
/// - Throws: ``TimedOut``, which names what was waited for.
package func eventually(
    _ what: String, within limit: Duration = .seconds(30), every pause: Duration = .milliseconds(5), file: StaticString = #fileID,
    line: UInt = #line, _ condition: () async throws -> Bool
) async throws {
    let isMet = try await eventually(within: limit, every: pause) {
        if try await condition() { return true }
        try Task.checkCancellation()
        return false
    }
    guard isMet else { throw TimedOut(what: "\(what), at \(file):\(line)") }
}

/// The error of a test that has waited in vain for a condition.
package struct TimedOut: Error {
    private let what: String

    package init(what: String) { self.what = what }
}
