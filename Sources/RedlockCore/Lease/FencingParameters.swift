/// The constants of fencing, all derived from the restart quarantine Q (Protocol.md#fencing-tokens).
package struct FencingParameters: Hashable, Sendable {
    /// S: how far a proposed fencing token may be from the node's own clock. One second, or Q/4 if that is less.
    ///
    /// After counters are lost, tokens rise only because clocks do. That needs Q to exceed 2 S plus the difference of
    /// the nodes' clocks (C11b). With S at most Q/4, half of even a short quarantine is left for that difference.
    package var hintClamp: Nanoseconds
    /// How long a node keeps an unused fencing counter. Q suffices if the nodes' clocks agree; the rest tolerates worse clocks.
    package var timeToLive: Nanoseconds
    /// How far two nodes' clocks may be apart, because clocks replace the counters that a restarted node has lost (A5).
    ///
    /// Fencing without clocks would need each token on one node more than a quorum. Of three nodes, none could then be down.
    package var clockTolerance: Nanoseconds

    /// Derives the constants from `quarantine`, the time for which a restarted node's votes are ignored.
    package init(quarantine: Nanoseconds) {
        hintClamp = min(.seconds(1), quarantine / 4)
        clockTolerance = quarantine - hintClamp * 2
        timeToLive = max(.seconds(600), quarantine * 10)
    }
}
