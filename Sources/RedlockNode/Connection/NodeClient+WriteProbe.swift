import RedlockCore

/// Whether the server accepts writes. One that is out of memory, cannot save or runs a long script answers, and still grants no lock.
extension NodeClient {
    /// Sends a write that changes nothing, so that `writeFault` follows the server also while nobody asks for a lock.
    ///
    /// - Parameter key: a key that the user may write, and that does not exist.
    package func probeWrites(on key: String) {
        guard refusal == nil, let connection else { return }
        // Without the permission, only the next lock request can tell.
        guard connection.mayProbeWrites else { return writeFault = nil }
        send(["SET", key, "probe", "XX"]) { [weak connection] reply in
            guard case .error(let text) = reply else { return self.writeFault = nil }
            if text.hasPrefix("NOPERM") { connection?.mayProbeWrites = false }
            self.writeFault = NodeFault.stopsAllWrites(text) ? NodeFault(errorReply: text) : nil
        }
    }
}
