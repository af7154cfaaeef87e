extension Redlock {
    /// Limits on when, and how often, a periodic job is tried in each period.
    ///
    /// A period that has reached a limit without a completed run is missed, and the job waits for the next one.
    public struct JobLimits: Sendable, Hashable {
        /// How long after the start of its period an attempt may still begin: at least 1 s. With nil, until the period ends.
        ///
        /// The limit also applies to retries, and to a job that is deployed for the first time. It does not end a run.
        public var startWithin: Duration?
        /// How many attempts a period gets: at least 1. With nil, any number. An attempt whose process dies counts too.
        public var attempts: Int?

        /// Creates limits. Each parameter sets the property of the same name.
        public init(startWithin: Duration? = nil, attempts: Int? = nil) {
            self.startWithin = startWithin
            self.attempts = attempts
        }
    }
}
