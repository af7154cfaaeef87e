import NIOCore
import RedlockCore

/// Writing requests. Each one enters the `RequestPipeline` before its bytes are written.
extension NodeConnection {
    private static let clockCheck = ByteBuffer(bytes: CommandBatch.clock)
    private static let clockAndRoleChecks = ByteBuffer(bytes: CommandBatch.clock + CommandBatch.mastership)

    /// Writes and flushes those lock requests of a batch that are addressed to `node`.
    func write(_ batch: borrowing CommandBatch, for node: NodeID) {
        let now = client.environment.now()
        for run in batch.runs where run.nodes.contains(node) {
            pipeline.append(locks: batch.tickets[run.tickets], at: now)
            guard let wire else { continue }
            let start = run.bytes.lowerBound
            let end = addChecks(behind: run, at: now)
            guard let bytes = batch.buffer.getSlice(at: start, length: end - start) else { continue }
            // Under backpressure the bytes are copied. A slice would retain the whole batch until the node reads it.
            wire.write(wire.isWritable ? bytes : ByteBuffer(bytes: bytes.readableBytesView))
            if run.isFull { wire.flush() }
        }
        verifier.batchWasWritten(
            at: now, unanswered: pipeline.count, restartQuarantineEnd: client.quarantine.restartQuarantineEnd,
            extensionsFrom: client.quarantine.extensionsFrom)
        wire?.flush()
    }

    /// Chooses which of the clock and role checks that follow the lock requests of `run` in the batch are sent to
    /// this node, and registers them as unanswered requests.
    ///
    /// - Returns: the offset in the batch's buffer at which the bytes for this node end.
    private func addChecks(behind run: CommandBatch.Run, at now: Instant) -> Int {
        let hasEncodedChecks = run.timeCommandEnd > 0
        guard hasEncodedChecks, verifier.wantsChecksBehindRequests else {
            if run.hasAcquisitions { verifier.checksWereSkipped() }
            return run.bytes.upperBound
        }
        return beginVerification(at: now) == .clockAndRole ? run.roleCommandEnd : run.timeCommandEnd
    }

    /// Writes the checks that verify the server's clock and role for all votes requested so far.
    func writeVerification(at now: Instant) {
        guard let wire else { return }
        let checks = beginVerification(at: now)
        wire.write(checks == .clockAndRole ? Self.clockAndRoleChecks : Self.clockCheck)
        wire.flush()
    }

    /// Begins a verification of the server's clock and role: registers its commands as unanswered requests, and
    /// returns which ones the caller must write.
    private func beginVerification(at now: Instant) -> VoteVerifier.Checks {
        let checks = verifier.beginVerification(at: now)
        pipeline.append(checks: checks, at: now)
        return checks
    }

    /// Writes `TIME` only to monitor the server's clock. Its reply does not verify any grant.
    func writeClockCheck(at now: Instant) {
        guard let wire else { return }
        pipeline.append(.clockCheck(sentAt: now, endsVerification: false), at: now)
        wire.write(Self.clockCheck)
        wire.flush()
    }

    /// Writes and flushes commands, each given as its arguments. Every reply is routed as `request` says.
    func writeCommands(_ commands: [[[UInt8]]], as request: RequestPipeline.Request) {
        guard let wire else { return }
        var buffer = ByteBufferAllocator().buffer(capacity: 256)
        for arguments in commands {
            pipeline.append(request, at: client.environment.now())
            buffer.writeCommand(arguments)
        }
        wire.write(buffer)
        wire.flush()
    }
}
