import CHiredis
import NIOCore

/// Turns bytes into replies, with hiredis' reader and a `ReplyTape`.
///
/// Belongs to one connection. After an error, the end of a reply is unknown, so the connection cannot be used any more.
final class RESPDecoder {
    private let reader: UnsafeMutablePointer<redisReader>
    let tape = ReplyTape()

    init?() {
        guard let reader = redisReaderCreateWithFunctions(Self.functions) else { return nil }
        self.reader = reader
        // A buffer that grew in a burst is kept up to this size.
        reader.pointee.maxbuf = 256 << 10
        reader.pointee.privdata = Unmanaged.passUnretained(tape).toOpaque()
    }

    deinit {
        redisReaderFree(reader)
    }

    func feed(_ buffer: ByteBuffer) throws(NodeFault) {
        let status = buffer.withUnsafeReadableBytes { bytes -> CInt in
            guard let base = bytes.baseAddress else { return REDIS_OK }
            return redisReaderFeed(reader, base.assumingMemoryBound(to: CChar.self), bytes.count)
        }
        guard status == REDIS_OK else { throw malformed() }
        guard reader.pointee.len &- reader.pointee.pos <= ReplyTape.byteLimit else {
            throw NodeFault(.protocolViolation, "sent a reply of more than \(ReplyTape.byteLimit >> 20) MiB")
        }
    }

    /// Returns true if a complete reply has arrived. It stays on the tape until the next call.
    func next() throws(NodeFault) -> Bool {
        if reader.pointee.ridx == -1 { tape.clear() }  // not in the middle of one
        var reply: UnsafeMutableRawPointer?
        guard redisReaderGetReply(reader, &reply) == REDIS_OK else { throw malformed() }
        return reply != nil
    }

    private func malformed() -> NodeFault {
        if tape.hasRESP3 { return NodeFault(.protocolViolation, "sent bytes that are not RESP2, but a type of RESP3") }
        if reader.pointee.err == REDIS_ERR_OOM {
            return NodeFault(.protocolViolation, "sent a reply larger than any that was asked for")
        }
        let text = withUnsafeBytes(of: reader.pointee.errstr) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
        return NodeFault(.protocolViolation, "sent bytes that are not RESP (\(NodeFault.safe(text)))")
    }

    /// Notes something that was read. hiredis wants an object for it, but only checks whether that is nil.
    private static func note(_ task: UnsafePointer<redisReadTask>?, _ append: (ReplyTape) -> Bool) -> UnsafeMutableRawPointer? {
        guard let tape = task?.pointee.privdata else { return nil }
        return Unmanaged<ReplyTape>.fromOpaque(tape)._withUnsafeGuaranteedRef(append) ? UnsafeMutableRawPointer(bitPattern: 1) : nil
    }

    /// Stops the reader at a type of RESP3. hiredis parses those from 1.0 on, but a node is never asked to send them.
    private static func refuseRESP3(_ task: UnsafePointer<redisReadTask>?) -> UnsafeMutableRawPointer? {
        note(task) { tape in
            tape.hasRESP3 = true
            return false
        }
    }

    /// Arrays in arrays. No answer needs many, and each costs stack when it is read. Newer readers have no limit of their own.
    private static let deepest = 7

    private static func depth(of task: UnsafePointer<redisReadTask>?) -> Int {
        var (depth, parent) = (0, task?.pointee.parent)
        while let task = parent, depth <= deepest { (depth, parent) = (depth + 1, task.pointee.parent) }
        return depth
    }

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
            return RESPDecoder.note(task) { $0.append(kind, text: text) }
        }
        functions.pointee.createArray = { task, count in
            guard task?.pointee.type == REDIS_REPLY_ARRAY else { return RESPDecoder.refuseRESP3(task) }
            guard RESPDecoder.depth(of: task) <= RESPDecoder.deepest else { return nil }
            return RESPDecoder.note(task) { $0.append(.array, value: Int64(count)) }
        }
        functions.pointee.createInteger = { task, value in RESPDecoder.note(task) { $0.append(.integer, value: value) } }
        functions.pointee.createNil = { task in
            // RESP2 writes nil as a string or an array of length -1.
            let type = task?.pointee.type
            guard type == REDIS_REPLY_STRING || type == REDIS_REPLY_ARRAY else { return RESPDecoder.refuseRESP3(task) }
            return RESPDecoder.note(task) { $0.append(.null, value: 0) }
        }
        // Without these, hiredis would skip doubles and booleans silently.
        redlock_set_resp3_callbacks(
            functions, { task, _, _, _ in RESPDecoder.refuseRESP3(task) }, { task, _ in RESPDecoder.refuseRESP3(task) })
        functions.pointee.freeObject = { _ in }
        return functions
    }()
}
