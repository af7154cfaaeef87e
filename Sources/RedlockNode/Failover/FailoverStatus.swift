package import RedlockCore

/// The current primary of a failover node and when its votes begin to count, for tools and logs.
package struct FailoverStatus: Hashable, Sendable {
    /// The address and the configuration epoch of the primary that the client is connected to.
    package let location: PrimaryLocation
    package let marker: TermMarker
    /// When the pause ends, on the client's clock. In the past if the primary's votes already count.
    package let votesFrom: Instant
    /// Whether nothing shows that the node was used before this term, so that it may be new.
    package var isFirstTerm = false
}
