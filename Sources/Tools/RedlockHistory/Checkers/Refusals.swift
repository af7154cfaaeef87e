import RedlockCore

extension Checker {
    /// A call gets a free lock within 3 s after servers have stopped refusing commands. Stalls of the machine do not count.
    static let resumption = Checker("locks resume after a refusal", isLiveness: true, needs: [.refusals]) { search, truth in
        let limit = Nanoseconds.seconds(3)
        let freed = search.operations.filter { $0.what == .isFreeAfterRefusal }
        guard !freed.isEmpty else { return }
        let calls = Dictionary(truth.calls.map { ($0.id, $0) }, uniquingKeysWith: { first, _ in first })
        let stalls = Intervals(
            search.operations.compactMap { operation in
                guard case .impaired(_, let until, .degraded) = operation.what, operation.process == Operation.world else { return nil }
                return operation.at...max(until, operation.at)
            })
        for operation in freed {
            guard let call = calls[operation.lease] else { continue }
            let wait = operation.at...max(min(call.endedAt, search.history.end), operation.at)
            let lock = call.resources.joined(separator: ", ")
            if case .refused(let reason) = call.outcome {
                search.found("the call for \(lock) did not survive a refusal: \(reason)", in: operation)
            } else if wait.length - stalls.length(in: wait) > limit {
                let outcome = call.outcome == .granted ? "granted only" : "still not granted"
                search.found("\(lock) was free after a refusal, and \(outcome) \(wait.length.milliseconds) ms later", in: operation)
            }
        }
    }
}
