import Redlock

extension RedlockConfiguration {
    /// The settings of a second client on the same nodes, for the locks of request handlers.
    var forRequests: RedlockConfiguration {
        var configuration = self
        configuration.maxTTL = .seconds(10)  // keeps the pause after a failover short
        configuration.keyPrefix = "{requests}" + keyPrefix  // the braces are the hash tag that a Cluster needs
        configuration.connection.clientName = "shop-requests"  // tells the clients apart, in metrics and for `redlock doctor`
        configuration.waiting = .seconds(5)  // how long a request waits behind others for the same order
        configuration.waitingForNodes = .zero  // without a quorum, requests fail at once
        configuration.waitsThroughShutdown = true  // waiting requests are still served during a shutdown
        return configuration
    }
}
