import CHiredis
import NIOCore

/// Parses the bytes of one connection into replies. hiredis' reader does the parsing, and records each reply on a
/// `ReplyTape`.
///
/// After an error the start of the next reply is unknown, so the connection must be closed.
final class RESPDecoder {
    private let reader: UnsafeMutablePointer<redisReader>
    let tape = ReplyTape()

    init?() {
        guard let reader = redisReaderCreateWithFunctions(Self.functions) else { return nil }
        self.reader = reader
        // hiredis frees an empty input buffer that a burst has grown beyond this size.
        reader.pointee.maxbuf = 256 << 10
        reader.pointee.privdata = Unmanaged.passUnretained(tape).toOpaque()
    }

    deinit {
        redisReaderFree(reader)
    }

    /// Adds received bytes. Throws if more unparsed bytes are buffered than a reply may have.
    func feed(_ buffer: ByteBuffer) throws(NodeFault) {
        let status = buffer.withUnsafeReadableBytes { bytes -> CInt in
            guard let base = bytes.baseAddress else { return REDIS_OK }
            return redisReaderFeed(reader, base.assumingMemoryBound(to: CChar.self), bytes.count)
        }
        guard status == REDIS_OK else { throw parseFault() }
        guard reader.pointee.len &- reader.pointee.pos <= ReplyTape.byteLimit else {
            throw NodeFault(.protocolViolation, "sent a reply of more than \(ReplyTape.byteLimit >> 20) MiB", causes: [.longReply])
        }
    }

    /// Parses the next reply, and returns whether it is complete. A complete reply stays in `tape` until the
    /// next call.
    func next() throws(NodeFault) -> Bool {
        let isBetweenReplies = reader.pointee.ridx == -1
        if isBetweenReplies { tape.clear() }
        var reply: UnsafeMutableRawPointer?
        guard redisReaderGetReply(reader, &reply) == REDIS_OK else { throw parseFault() }
        return reply != nil
    }

    /// The fault that describes why the reader has failed.
    private func parseFault() -> NodeFault {
        if tape.hasRESP3 { return NodeFault(.protocolViolation, "sent bytes that are not RESP2, but a type of RESP3") }
        if reader.pointee.err == REDIS_ERR_OOM {
            return NodeFault(.protocolViolation, "sent a reply larger than any that was asked for", causes: [.longReply])
        }
        let text = withUnsafeBytes(of: reader.pointee.errstr) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
        return NodeFault(.protocolViolation, "sent bytes that are not RESP (\(NodeFault.safe(text)))")
    }

    /// Appends a value that hiredis has parsed to the decoder's `ReplyTape`, from a hiredis callback.
    ///
    /// hiredis expects a reply object in return, but only checks whether it is nil. So this returns a dummy
    /// pointer, or nil to stop the reader.
    private static func record(
        _ task: UnsafePointer<redisReadTask>?, _ append: (ReplyTape) -> Bool
    ) -> UnsafeMutableRawPointer? {
        guard let tape = task?.pointee.privdata else { return nil }
        let isRecorded = Unmanaged<ReplyTape>.fromOpaque(tape)._withUnsafeGuaranteedRef(append)
        return isRecorded ? UnsafeMutableRawPointer(bitPattern: 1) : nil
    }

    /// Stops the reader at a RESP3 type. hiredis parses these from version 1.0 on, but the client never asks a node for
    /// them.
    private static func refuseRESP3(_ task: UnsafePointer<redisReadTask>?) -> UnsafeMutableRawPointer? {
        record(task) { tape in
            tape.hasRESP3 = true
            return false
        }
    }

    /// The limit for the nesting of arrays. No reply needs more, each level costs stack when the reply is copied, and
    /// newer versions of hiredis have no limit of their own.
    private static let nestingLimit = 7

    /// The number of arrays that enclose the value being parsed. Counting stops just above `nestingLimit`.
    private static func depth(of task: UnsafePointer<redisReadTask>?) -> Int {
        var depth = 0
        var parent = task?.pointee.parent
        while let task = parent, depth <= nestingLimit {
            depth += 1
            parent = task.pointee.parent
        }
        return depth
    }

    /// The callbacks with which hiredis' reader reports each value. All decoders share them, and they are never freed.
    nonisolated(unsafe) private static let functions: UnsafeMutablePointer<redisReplyObjectFunctions> = {
        let functions = UnsafeMutablePointer<redisReplyObjectFunctions>.allocate(capacity: 1)
        functions.initialize(to: redisReplyObjectFunctions())
        functions.pointee.createString = { task, start, length in
            let kind: ReplyTape.Kind
            switch task?.pointee.type {
            case REDIS_REPLY_STATUS: kind = .status
            case REDIS_REPLY_ERROR: kind = .error
            case REDIS_REPLY_STRING: kind = .bulk
            default: return RESPDecoder.refuseRESP3(task)
            }
            let text = UnsafeRawBufferPointer(start: start, count: Int(length))
            return RESPDecoder.record(task) { $0.append(kind, text: text) }
        }
        functions.pointee.createArray = { task, count in
            guard task?.pointee.type == REDIS_REPLY_ARRAY else { return RESPDecoder.refuseRESP3(task) }
            guard RESPDecoder.depth(of: task) <= RESPDecoder.nestingLimit else { return nil }
            return RESPDecoder.record(task) { $0.append(.array, value: Int64(count)) }
        }
        functions.pointee.createInteger = { task, value in RESPDecoder.record(task) { $0.append(.integer, value: value) } }
        functions.pointee.createNil = { task in
            // RESP2 writes nil as a string or an array of length -1.
            let type = task?.pointee.type
            guard type == REDIS_REPLY_STRING || type == REDIS_REPLY_ARRAY else { return RESPDecoder.refuseRESP3(task) }
            return RESPDecoder.record(task) { $0.append(.null, value: 0) }
        }
        // Without these callbacks, hiredis would skip doubles and booleans silently.
        redlock_set_resp3_callbacks(
            functions, { task, _, _, _ in RESPDecoder.refuseRESP3(task) }, { task, _ in RESPDecoder.refuseRESP3(task) })
        functions.pointee.freeObject = { _ in }
        return functions
    }()
}
