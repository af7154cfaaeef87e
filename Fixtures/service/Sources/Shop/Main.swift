import Configuration
import Hummingbird
import Logging
import Redlock
import ServiceLifecycle

@main enum Main {
    static func main() async throws {
        let config = ConfigReader(provider: EnvironmentVariablesProvider())
        let logger = Logger(label: "shop")

        var configuration = try RedlockConfiguration(configReader: config.scoped(to: "redlock"))
        configuration.waiting = .seconds(5)  // how long a request waits behind others for the same order
        configuration.waitingForNodes = .zero  // without a quorum, requests fail at once
        configuration.waitsThroughShutdown = true  // waiting requests are still served during a shutdown
        let redlock = try Redlock(configuration: configuration, logger: logger)

        let readiness = Readiness(redlock)
        let ledger = try await RedisFencingGuard(config.requiredString(forKey: "ledger"))
        let shop = Shop(redlock: redlock, readiness: readiness, ledger: ledger) { order in
            logger.info("charged \(order)")
        }
        let reminders = Reminders(redlock: redlock, logger: logger) { logger.info("reminded") }
        let port = config.int(forKey: "port", default: 8080)
        let server = Application(
            router: shop.router, configuration: .init(address: .hostname("127.0.0.1", port: port)), logger: logger)

        // Services shut down in reverse order, so the client outlives its users.
        var group = ServiceGroupConfiguration(
            services: [redlock, reminders, server, readiness], gracefulShutdownSignals: [.sigterm], logger: logger)
        group.maximumGracefulShutdownDuration = .seconds(20)
        try await ServiceGroup(configuration: group).run()
    }
}
