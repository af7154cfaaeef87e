/// The constants of fencing (Protocol.md#fencing-tokens).
package struct FencingParameters: Hashable, Sendable {
    /// S: how far a proposal may be from the node's own clock. One second, or a quarter of the quarantine if that is less.
    ///
    /// After a loss of counters, tokens rise only because clocks do: Q must be longer than 2 S and the difference of the nodes'
    /// clocks together (C11b). So half of the quarantine is left for the clocks, however short it is.
    package var hintClamp: Nanoseconds
    /// How long a node keeps an unused counter. One quarantine is enough if the nodes' clocks agree; the rest forgives worse clocks.
    package var timeToLive: Nanoseconds
    /// How far the clocks of two nodes may be apart. If one node restarts and forgets its counters, they take the counters' place (A5).
    ///
    /// To do without clocks, one node more than a quorum would have to store each token. With 3 nodes, none could then be down.
    package var clockTolerance: Nanoseconds

    /// - Parameter quarantine: Q, the time a restarted node's votes do not count.
    package init(quarantine: Nanoseconds) {
        hintClamp = min(.seconds(1), quarantine / 4)
        clockTolerance = quarantine - hintClamp * 2
        timeToLive = max(.seconds(600), quarantine * 10)
    }
}
