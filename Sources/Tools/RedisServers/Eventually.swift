/// Polls `condition` until it is true, and returns false if `limit` passes first. Keeps polling in a cancelled task,
/// because faults must also be undone after a cancellation.
package func eventually(
    within limit: Duration = .seconds(20), every pause: Duration = .milliseconds(5), _ condition: () async throws -> Bool
) async rethrows -> Bool {
    let deadline = ContinuousClock.now + limit
    while true {
        // A check can be slow on a busy machine, so give up only after one that began after the deadline.
        let rest = deadline - .now
        if try await condition() { return true }
        if rest <= .zero { return false }
        try? await Task.sleep(for: min(pause, rest))
    }
}
