extension NodeClient {
    /// Whether the primary had no term marker, and has run a flush, which deletes that marker. No client may have been connected to
    /// record the loss, and the node then looks unused.
    package var mayOweTermToFlush: Bool { failoverStatus?.marker.origin == .first && quarantine.keyLoss.showsFlush }
}
