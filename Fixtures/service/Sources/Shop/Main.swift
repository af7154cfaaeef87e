import Configuration
import Foundation
import Hummingbird
import Logging
import Redlock
import ServiceLifecycle

@main enum Main {
    static let logger = Logger(label: "shop")

    static func main() async {
        // Catch all errors, because throwing from `main` would crash the process.
        do { try await serve(ConfigReader(provider: EnvironmentVariablesProvider())) } catch {
            logger.critical("\(error)")
            exit(1)
        }
    }

    private static func serve(_ config: ConfigReader) async throws {
        let configuration = try RedlockConfiguration(configReader: config.scoped(to: "redlock"))
        let requestLocks = try Redlock(configuration: configuration.forRequests, logger: Logger(label: "shop-requests"))
        let jobLocks = try Redlock(configuration: configuration, logger: Logger(label: "shop-jobs"))

        let readiness = Readiness(requestLocks)
        let ledger = try await waitForLedger(at: config.requiredString(forKey: "ledger", isSecret: true))
        let shop = Shop(redlock: requestLocks, readiness: readiness, ledger: ledger) { order in
            logger.info("charged \(order)")
        }
        let reminders = Reminders(redlock: jobLocks) { logger.info("reminded") }
        let port = config.int(forKey: "port", default: 8080)
        let server = Application(
            router: shop.router, configuration: .init(address: .hostname("127.0.0.1", port: port)), logger: logger)

        // Services shut down in reverse order, so the lock clients outlive the services that use them.
        var group = ServiceGroupConfiguration(
            services: [requestLocks, jobLocks, reminders, server, readiness], gracefulShutdownSignals: [.sigterm],
            logger: logger)
        group.maximumGracefulShutdownDuration = .seconds(20)
        try await ServiceGroup(configuration: group).run()
    }

    /// Retries until the ledger responds. After the first connection, the guard reconnects automatically.
    private static func waitForLedger(at url: String) async throws -> RedisFencingGuard {
        while true {
            do { return try await RedisFencingGuard(url) } catch {
                guard error.code == .unreachable else { throw error }
                logger.warning("waiting for the ledger: \(error)")
                try await Task.sleep(for: .seconds(1))
            }
        }
    }
}
