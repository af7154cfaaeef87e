/// The names of the locks behind a semaphore. They are a stored format.
package enum SemaphoreNames {
    /// The valid values of ``RedlockSemaphore/permits``.
    package static let permitCounts = 1...1_024

    package static func permit(_ slot: Int, of semaphore: String) -> String { "\(semaphore)#\(slot)" }

    /// Each limit has a turnstile of its own. Otherwise, a waiting client with a low limit would keep the others from
    /// free permits that it does not know.
    package static func turnstile(of semaphore: String, permits: Int) -> String { "\(semaphore)#turnstile-\(permits)" }
}
