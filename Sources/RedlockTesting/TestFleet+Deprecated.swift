// The former names of faults, which count nodes from 0. They go on working.
extension TestFleet {
    /// Ends a node, counted from 0.
    @available(*, deprecated, message: "use kill(node:), which counts from 1, as error messages do")
    public func kill(_ index: Int) async { await kill(node: index + 1) }

    /// Starts a node again, counted from 0.
    @available(*, deprecated, message: "use restart(node:), which counts from 1, as error messages do")
    public func restart(_ index: Int) async throws { try await restart(node: index + 1) }

    /// Freezes a node, counted from 0.
    @available(*, deprecated, message: "use pause(node:), which counts from 1, as error messages do")
    public func pause(_ index: Int) async { await pause(node: index + 1) }

    /// Lets a frozen node go on, counted from 0.
    @available(*, deprecated, message: "use resume(node:), which counts from 1, as error messages do")
    public func resume(_ index: Int) async { await resume(node: index + 1) }

    /// Lets a node answer later, counted from 0.
    @available(*, deprecated, message: "use delay(node:by:), which counts from 1, as error messages do")
    public func delay(_ index: Int, by duration: Duration) async { await delay(node: index + 1, by: duration) }

    /// Deletes everything on a node, counted from 0.
    @available(*, deprecated, message: "use wipe(node:), which counts from 1, as error messages do")
    public func wipe(_ index: Int) async { await wipe(node: index + 1) }
}
