import NIOPosix
import RedlockCore
import RedlockNode

/// Protects values in a Redis server from reads and writes of holders whose lease has ended.
///
/// A script checks the fencing token and reads or writes the value in one atomic step. The server is the protected
/// storage, not one of the lock nodes. If it forgets the largest token, old holders can write again. So it should save
/// every write (`appendfsync always`), and it must not evict keys.
///
/// ```swift
/// let shop = try await RedisFencingGuard("redis://shop.example:6379")
/// let stock = try await shop.get("stock", fencingToken: lease.fencingToken)
/// try await shop.set("stock", to: "41", fencingToken: lease.fencingToken)
/// ```
public final class RedisFencingGuard: Sendable {
    private let node: NodeClient

    /// The prefix of a *fence*: the key that stores the largest token of a guarded key. Guarded keys may not begin with
    /// it.
    private static let fencePrefix = "redlock.guard:"
    /// The prefix of a fence in a Redis Cluster, where braces around the guarded key put both into the same hash slot.
    private static let clusterFencePrefix = "redlock.guard{"

    /// The Lua script that checks a fencing token, raises the fence, and optionally writes the value.
    ///
    /// `KEYS[1]` is the guarded key and `KEYS[2]` its fence. `ARGV[1]` is the token, and `ARGV[2]` the new value, if
    /// any. The reply is the guarded key's value; `{largest token}` if the token is stale; or `{}` if the fence is not
    /// a number. Tokens are compared as text, because Lua rounds large numbers.
    private static let script = """
        local largest, token = redis.call('GET', KEYS[2]), ARGV[1]
        if largest then
            if not string.find(largest, '^[1-9]%d*$') then return {} end
            if #token < #largest or #token == #largest and token < largest then return {largest} end
        end
        redis.call('SET', KEYS[2], token)
        if ARGV[2] then redis.call('SET', KEYS[1], ARGV[2]) end
        return redis.call('GET', KEYS[1])
        """

    /// Connects to the server that stores the protected values, given its URL.
    ///
    /// - Parameter url: The server's URL, in one of the forms that ``RedlockConfiguration/Node/init(url:)`` lists.
    /// - Throws: ``RedlockError`` with `invalidConfiguration` if the URL is invalid or the server may evict the largest
    ///   token, and with `unreachable` if the server cannot be reached.
    public convenience init(_ url: String) async throws(RedlockError) {
        try await self.init(RedlockConfiguration.Node(url: url))
    }

    /// Connects to the server that stores the protected values.
    ///
    /// - Parameter server: The server's address, login and TLS settings.
    /// - Throws: ``RedlockError`` with `invalidConfiguration` if the settings are invalid or the server may evict the
    ///   largest token, and with `unreachable` if the server cannot be reached.
    public init(_ server: RedlockConfiguration.Node) async throws(RedlockError) {
        do {
            node = try NodeClient(try server.endpoint.get(), on: MultiThreadedEventLoopGroup.singleton.next())
        } catch {
            throw RedlockError(.invalidConfiguration, "the guarded server cannot be used: \(error)")
        }
        node.start()
        let memory: RESPValue
        do {
            try await node.waitUntilUp()
            memory = try await node.command(["INFO", "memory"])
        } catch {
            node.close()
            throw RedlockError(.unreachable, "the guarded server \(node.endpoint) \(error)")
        }
        // Only the `allkeys` policies can evict a fence. The others evict keys with a ttl, which fences do not have.
        let info = ServerInfo(memory.text ?? "")
        if let policy = info["maxmemory_policy"], policy.hasPrefix("allkeys"), info["maxmemory"] != "0" {
            node.close()
            throw RedlockError(
                .invalidConfiguration,
                "the guarded server \(node.endpoint) may evict the largest fencing token (maxmemory-policy \(NodeFault.safe(policy))), and "
                    + "would then let old holders write; set maxmemory-policy to noeviction, also in its redis.conf")
        }
    }

    deinit { node.close() }

    /// Sets `key` to `value`, unless a later holder has already read or written the key.
    ///
    /// The largest token is stored under `redlock.guard:KEY`, or under `redlock.guard{KEY}` in a Cluster. A holder may
    /// write any number of times.
    ///
    /// - Parameters:
    ///   - key: The key to write.
    ///   - value: The new value.
    ///   - fencingToken: The writer's ``Redlock/Lease/fencingToken``.
    /// - Throws: ``StaleFencingToken`` if a later holder has used the key, or if `fencingToken` is 0. ``RedlockError``
    ///   with `unreachable` if the server reports an error or does not answer within a second; the write may have
    ///   happened then. ``RedlockError`` with `invalidConfiguration` if `key` begins with `redlock.guard:` or
    ///   `redlock.guard{`, or if another program has overwritten the largest token.
    public func set(_ key: String, to value: String, fencingToken: UInt64) async throws {
        _ = try await access(key, writing: value, token: fencingToken)
    }

    /// Reads `key`, unless a later holder has already read or written it, and blocks all writes of earlier holders.
    ///
    /// If your new value depends on the old one, read the old one with this method. After a plain `GET`, an earlier
    /// holder could still write in between, and its change would be lost.
    ///
    /// - Parameters:
    ///   - key: The key to read.
    ///   - fencingToken: The reader's ``Redlock/Lease/fencingToken``.
    /// - Returns: The value, or nil if the key does not exist.
    /// - Throws: The errors of ``set(_:to:fencingToken:)``, and ``RedlockError`` with `invalidConfiguration` if the
    ///   value is not UTF-8.
    public func get(_ key: String, fencingToken: UInt64) async throws -> String? {
        let reply = try await access(key, writing: nil, token: fencingToken)
        if reply == .null { return nil }
        guard let text = reply.text else {
            throw RedlockError(.invalidConfiguration, "the value of \"\(key)\" on \(node.endpoint) is not UTF-8 text", resource: key)
        }
        return text
    }

    // MARK: Running the script

    /// Checks `token` against the fence of `key`, stores `value` if there is one, and returns the key's value.
    private func access(_ key: String, writing value: String?, token: UInt64) async throws -> RESPValue {
        guard token > 0 else { throw StaleFencingToken(resource: key, token: 0, largest: nil) }
        for prefix in [Self.fencePrefix, Self.clusterFencePrefix] where key.utf8.starts(with: prefix.utf8) {
            throw RedlockError(
                .invalidConfiguration, "keys that begin with \(prefix) hold fencing tokens; choose another key", resource: key)
        }
        var fenceKey = Self.fencePrefix + key
        var reply: RESPValue
        do {
            reply = try await runScript(key, fenceKey: fenceKey, token: token, value: value)
            if case .error(let text) = reply, text.hasPrefix("CROSSSLOT") {
                // The server is a Cluster, where both keys of a script must be in one hash slot.
                let standaloneFenceKey = fenceKey
                fenceKey = "\(Self.clusterFencePrefix)\(key)}"
                if let errorReply = try await copyFence(from: standaloneFenceKey, to: fenceKey) {
                    reply = errorReply
                } else {
                    reply = try await runScript(key, fenceKey: fenceKey, token: token, value: value)
                }
            }
        } catch {
            throw RedlockError(.unreachable, "the guarded server \(node.endpoint) \(error)", resource: key)
        }
        return try storedValue(in: reply, of: key, fenceKey: fenceKey, token: token)
    }

    private func runScript(
        _ key: String, fenceKey: String, token: UInt64, value: String?
    ) async throws(NodeFault) -> RESPValue {
        var command = ["EVAL", Self.script, "2", key, fenceKey, "\(token)"]
        if let value { command.append(value) }
        return try await node.command(command)
    }

    /// Copies a fence that was migrated into a Cluster with the data, unless the new fence exists. In a Cluster, no
    /// guard can raise the fence under its old name.
    ///
    /// - Returns: The server's error reply, or nil if the fence was copied or there was nothing to copy.
    private func copyFence(from oldKey: String, to newKey: String) async throws(NodeFault) -> RESPValue? {
        let stored = try await node.command(["GET", oldKey])
        // `MOVED` means that the old fence, if there is one, is on another node of the Cluster.
        if case .error(let text) = stored { return text.hasPrefix("MOVED") ? nil : stored }
        guard case .bulk(let token) = stored else { return nil }
        let copied = try await node.command(["SET", newKey, String(decoding: token, as: UTF8.self), "NX"])
        if case .error = copied { return copied }
        return nil
    }

    /// Returns the script's reply if it is the key's value, and otherwise throws the error that the reply stands for.
    private func storedValue(in reply: RESPValue, of key: String, fenceKey: String, token: UInt64) throws -> RESPValue {
        switch reply {
        case .bulk, .null:
            return reply
        case .array(let values):
            guard let largest = values.first?.text else {
                throw RedlockError(
                    .invalidConfiguration,
                    "\"\(key)\" cannot be used: the key \(fenceKey) on \(node.endpoint) does not hold a fencing token; "
                        + "set it to the largest one so far",
                    resource: key)
            }
            throw StaleFencingToken(resource: key, token: token, largest: UInt64(largest))
        case .error(let text) where text.hasPrefix("CROSSSLOT"):
            throw RedlockError(
                .invalidConfiguration, "\"\(key)\" cannot be guarded in a Cluster, because it has a }; choose another key",
                resource: key)
        case .error(let text) where text.hasPrefix("MOVED"):
            throw RedlockError(
                .unreachable,
                "\"\(key)\" is on another node of the Cluster of \(node.endpoint) (\(NodeFault.safe(text))); "
                    + "guard it with a RedisFencingGuard for that node",
                resource: key)
        case .error(let text):
            throw RedlockError(.unreachable, "the guarded server \(node.endpoint) \(NodeFault(errorReply: text))", resource: key)
        case .status, .integer:
            throw RedlockError(.unreachable, "the guarded server \(node.endpoint) does not answer as Redis does", resource: key)
        }
    }
}

extension RedisFencingGuard: CustomStringConvertible {
    /// The server's URL, without password and query.
    public var description: String { node.endpoint.description }
}
