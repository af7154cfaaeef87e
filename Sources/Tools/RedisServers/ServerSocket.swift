import CHiredis
import Foundation

/// A blocking hiredis connection to a server's Unix socket, used for one command or by a ``ServerMonitor``.
///
/// The alternative, starting redis-cli for each of a thousand commands, costs a quarter of the tests' CPU time.
final class ServerSocket {
    private let context: UnsafeMutablePointer<redisContext>

    /// Connects and authenticates, with a timeout of `seconds` for each step.
    ///
    /// - Parameter login: the arguments of `AUTH`, or none if the server has no password.
    init(_ path: String, login: [String], seconds: Int) throws(RedisServerError) {
        let limit = timeval(tv_sec: seconds, tv_usec: 0)
        guard let context = redisConnectUnixWithTimeout(path, limit) else { throw .system(call: "redisConnectUnix", code: errno) }
        self.context = context
        redisSetTimeout(context, limit)
        if !login.isEmpty { _ = try answer(to: ["AUTH"] + login) }
    }

    deinit { redisFree(context) }

    /// Sends a command, and returns the reply in the raw format of redis-cli, trimmed. Error replies are returned as
    /// text.
    func answer(to command: [String]) throws(RedisServerError) -> String { try send(command).text }

    /// Sends a command, and throws if the reply is an error.
    func perform(_ command: [String]) throws(RedisServerError) {
        let reply = try send(command)
        if reply.isError { throw .commandFailed(command: shown(command), reason: "was refused", output: reply.text) }
    }

    private func shown(_ command: [String]) -> String { command[0] == "AUTH" ? "AUTH" : command.joined(separator: " ") }

    private func send(_ command: [String]) throws(RedisServerError) -> (text: String, isError: Bool) {
        let copies = command.map { strdup($0) }
        defer { copies.forEach { free($0) } }
        var arguments = copies.map { UnsafePointer($0) }
        guard context.pointee.err == 0, let reply = redisCommandArgv(context, Int32(command.count), &arguments, nil) else {
            let reason = withUnsafePointer(to: &context.pointee.errstr) {
                String(cString: UnsafeRawPointer($0).assumingMemoryBound(to: CChar.self))
            }
            throw .commandFailed(command: shown(command), reason: "got no answer", output: reason)
        }
        defer { freeReplyObject(reply) }
        let value = reply.assumingMemoryBound(to: redisReply.self).pointee
        return (text(value).trimmingCharacters(in: .whitespacesAndNewlines), value.type == REDIS_REPLY_ERROR)
    }

    /// Blocks until the server sends something unasked. Returns nil if the connection has ended.
    func nextMessage() -> String? {
        var reply: UnsafeMutableRawPointer?
        guard redisGetReply(context, &reply) == REDIS_OK, let reply else { return nil }
        defer { freeReplyObject(reply) }
        return text(reply.assumingMemoryBound(to: redisReply.self).pointee)
    }

    private func text(_ reply: redisReply) -> String {
        switch reply.type {
        case REDIS_REPLY_INTEGER: "\(reply.integer)"
        case REDIS_REPLY_ARRAY: (0..<reply.elements).compactMap { reply.element[$0] }.map { text($0.pointee) }.joined(separator: "\n")
        default: String(decoding: UnsafeRawBufferPointer(start: reply.str, count: reply.len), as: UTF8.self)
        }
    }
}
