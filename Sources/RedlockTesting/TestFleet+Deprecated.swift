// Deprecated fault-injection calls, which index nodes from 0. Each forwards to its replacement, which counts from 1.
extension TestFleet {
    /// Kills the node with this zero-based index.
    @available(*, deprecated, message: "use kill(node:), which counts from 1, as error messages do")
    public func kill(_ index: Int) async { await kill(node: index + 1) }

    /// Restarts the killed node with this zero-based index.
    @available(*, deprecated, message: "use restart(node:), which counts from 1, as error messages do")
    public func restart(_ index: Int) async throws { try await restart(node: index + 1) }

    /// Suspends the node with this zero-based index.
    @available(*, deprecated, message: "use pause(node:), which counts from 1, as error messages do")
    public func pause(_ index: Int) async { await pause(node: index + 1) }

    /// Resumes the suspended node with this zero-based index.
    @available(*, deprecated, message: "use resume(node:), which counts from 1, as error messages do")
    public func resume(_ index: Int) async { await resume(node: index + 1) }

    /// Delays all replies of the node with this zero-based index.
    @available(*, deprecated, message: "use delay(node:by:), which counts from 1, as error messages do")
    public func delay(_ index: Int, by duration: Duration) async { await delay(node: index + 1, by: duration) }

    /// Deletes all keys on the node with this zero-based index.
    @available(*, deprecated, message: "use wipe(node:), which counts from 1, as error messages do")
    public func wipe(_ index: Int) async { await wipe(node: index + 1) }
}
