extension Array where Element: Sendable {
    /// The most operations that run at once, which is as many as flow control sends to a node by default. More would only
    /// wait ahead of other calls, and block the event loop if they all failed together.
    private static var window: Int { 1_024 }

    /// Runs `operation` for each element in a child task, and returns the results in the order of the elements.
    ///
    /// No more operations begin once one has failed, so the last elements may then have no result.
    func concurrentResults<Value: Sendable>(
        of operation: @escaping @Sendable (Element) async throws(RedlockError) -> Value
    ) async -> [Result<Value, RedlockError>] {
        await withTaskGroup(of: (index: Int, result: Result<Value, RedlockError>).self) { group in
            var results: [Result<Value, RedlockError>?] = []
            for (index, element) in enumerated() {
                if index >= Self.window, let finished = await group.next() {
                    results[finished.index] = finished.result
                    if case .failure = finished.result { break }
                }
                results.append(nil)
                group.addTask {
                    do throws(RedlockError) {
                        return (index, .success(try await operation(element)))
                    } catch {
                        return (index, .failure(error))
                    }
                }
            }
            for await finished in group { results[finished.index] = finished.result }
            return results.compactMap { $0 }
        }
    }
}
