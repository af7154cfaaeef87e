import RedlockCore

/// A probe of whether the server accepts writes. A server that is out of memory, cannot save or runs a long script
/// still answers, but grants no lock.
extension NodeClient {
    /// Sends a write that changes nothing, so that `writeFault` stays current while no lock is requested.
    ///
    /// - Parameter key: a key that the user may write, and that does not exist.
    package func probeWrites(on key: String) {
        guard refusal == nil, let session else { return }
        guard session.mayProbeWrites else {
            // Without the ACL permission, only the next lock request can show whether the fault persists.
            recordWriteFault(nil)
            return
        }
        link.send(["SET", key, "probe", "XX"]) { reply in
            guard case .error(let text) = reply else {
                self.recordWriteFault(nil)
                return
            }
            if text.hasPrefix("NOPERM") { session.stopProbingWrites() }
            let refusal = NodeFault(errorReply: text, of: self.endpoint.spelling)
            let fault = self.endpoint.fault(refusal, ofPrimaryAt: session.connection.location?.address)
            self.recordWriteFault(NodeFault.stopsAllWrites(text) ? fault : nil)
        }
    }
}
