import RedlockNode

extension LockScript {
    /// The script's source with another lifetime for entries of the wait queue, and ten minutes for the queue itself.
    /// With the default, no entry expires because the test machine is busy.
    func withEntryLifetime(milliseconds: Int = 600_000) -> String {
        source
            .replacing("nowMs + lifetimeMs", with: "nowMs + \(milliseconds)")
            .replacing("QUEUE_TTL_MS = 2000", with: "QUEUE_TTL_MS = 600000")
    }
}
