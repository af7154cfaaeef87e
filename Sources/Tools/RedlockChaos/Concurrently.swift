/// Runs `work` on all elements with at most `workers` concurrent tasks, and returns the results in the elements' order.
///
/// A failure cancels nothing. When all tasks have ended, the error of the earliest failed element is thrown.
@discardableResult func concurrently<Element: Sendable, Answer: Sendable, Failure: Error>(
    _ elements: [Element], atMost workers: Int = .max, _ work: @escaping @Sendable (Element) async throws(Failure) -> Answer
) async throws(Failure) -> [Answer] {
    let results = await withTaskGroup(of: (index: Int, result: Result<Answer, Failure>).self) { group in
        var results: [(index: Int, result: Result<Answer, Failure>)] = []
        for (index, element) in elements.enumerated() {
            if index >= workers, let next = await group.next() { results.append(next) }
            group.addTask {
                do throws(Failure) { return (index, .success(try await work(element))) } catch { return (index, .failure(error)) }
            }
        }
        return await group.reduce(into: results) { $0.append($1) }
    }
    return try results.sorted { $0.index < $1.index }.map { one throws(Failure) in try one.result.get() }
}
