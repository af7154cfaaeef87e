/// Processes that faults can kill and freeze, counted from 0: the harness's own clients, or the copies of a user's service.
protocol Crew: Sendable {
    /// Does nothing if the process runs, or has crashed.
    func start(_ client: Int) async throws
    func kill(_ client: Int) async
    func pause(_ client: Int)
    func resume(_ client: Int)
}
