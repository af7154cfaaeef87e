import Logging
import Redlock
import ServiceLifecycle

/// Reminds customers of unpaid orders once a minute. Only the elected leader among the shop's processes does so.
struct Reminders: Service {
    let redlock: Redlock
    var clock: any Clock<Duration> = ContinuousClock()
    var logger = Logger(label: "reminders")
    let send: @Sendable () async throws -> Void

    func run() async throws {
        try await redlock.lead("reminders", ttl: .seconds(60)) {
            while true {
                do {
                    try await send()
                } catch {
                    try Task.checkCancellation()  // leadership was lost, or the service is shutting down
                    logger.warning("could not send the reminders, and will retry in a minute: \(error)")
                }
                try await clock.sleep(for: .seconds(60))
            }
        }
    }
}
