import Redlock

extension RedlockConfiguration {
    /// The configuration for the client that request handlers use. It connects to the same nodes as the job client.
    var forRequests: RedlockConfiguration {
        var configuration = self
        configuration.maxTTL = .seconds(10)  // keeps the failover pause short
        configuration.keyPrefix = "{requests}" + keyPrefix  // the braces form the hash tag that Redis Cluster requires
        configuration.connection.clientName = "shop-requests"  // identifies this client in metrics and in `redlock doctor`
        configuration.waiting = .seconds(5)  // how long a request waits for other requests for the same order
        configuration.waitingForNodes = .zero  // fail immediately during an outage
        configuration.waitsThroughShutdown = true  // keep serving waiting requests during a graceful shutdown
        return configuration
    }
}
