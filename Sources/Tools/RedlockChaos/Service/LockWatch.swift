import CommandOutput
import RedisServers
import Synchronization

/// Watches the servers, to count the locks that a user's service takes, and to find a copy that holds one.
final class LockWatch: Sendable {
    /// An exclusive lock, and the copy that has asked for it.
    struct Holding: Sendable {
        let copy: Int
        let lock: GrantTally.Lock
        fileprivate let server: RedisServer
        fileprivate let storedKey: String

        func isCurrent() async -> Bool { await server.operate("GET", storedKey) == lock.value }
    }

    private struct State {
        var tally: GrantTally
        /// The clients' last commands. A lock that is handed over is stored by its former holder's script, so only an earlier
        /// command with its value tells whose it is.
        var requests: [(server: Int, command: MonitoredCommand)] = []
        var monitors: [ServerMonitor] = []
        var takeovers = 0
    }

    private static let requestLimit = 4_000

    private let servers: [RedisServer]
    private let copies: Int
    private let state: Mutex<State>

    init(_ servers: [RedisServer], copies: Int, tally: GrantTally) async throws {
        self.servers = servers
        self.copies = copies
        state = Mutex(State(tally: tally))
        let monitors = servers.indices.map { index in ServerMonitor(servers[index]) { [weak self] in self?.record($0, on: index) } }
        state.withLock { $0.monitors = monitors }
        guard await eventually({ monitors.allSatisfy(\.hasBegun) }) else { throw ToolFailure("a server did not answer MONITOR") }
    }

    var grants: Int { state.withLock { $0.tally.count } }
    var longestTTL: Duration { state.withLock { $0.tally.longestTTL } }
    var latest: [GrantTally.Lock] { state.withLock { $0.tally.latest } }

    /// How many frozen holders have lost their lock to another copy, which is what tests fencing.
    var takeovers: Int { state.withLock { $0.takeovers } }

    /// Returns whether a frozen holder's lock has been granted again, and counts the takeover.
    func noteSuccessor(of frozen: Holding) async -> Bool {
        guard let successor = latest.first(where: { $0.key == frozen.lock.key && $0 != frozen.lock }) else { return false }
        // SIGSTOP misses a worker that has left the copy's session, as in a container.
        if await holding(of: successor)?.copy != frozen.copy { state.withLock { $0.takeovers += 1 } }
        return true
    }

    /// The newest lock that is still held, or nil if none is, or its holder is not known.
    func holding() async -> Holding? {
        for lock in latest {
            if let holding = await holding(of: lock), await holding.isCurrent() { return holding }
        }
        return nil
    }

    private func holding(of lock: GrantTally.Lock) async -> Holding? {
        let requests = state.withLock { $0.requests }
        guard let (server, command) = requests.last(where: { $0.command.words.contains(lock.value) }), let address = command.address,
            let key = command.words.dropFirst().first(where: { $0 == lock.key || $0.hasSuffix("}" + lock.key) })
        else { return nil }
        let connections = await servers[server].operate("CLIENT", "LIST").split(separator: "\n")
        guard let connection = connections.first(where: { $0.contains(" addr=\(address) ") }),
            let copy = (0..<copies).first(where: { connection.contains(CopyLogin($0).field) })
        else { return nil }
        return Holding(copy: copy, lock: lock, server: servers[server], storedKey: key)
    }

    private func record(_ command: MonitoredCommand, on server: Int) {
        // A replica shows its primary's writes as those of a client.
        let isReplicated = command.address.map { address in servers.contains { address.hasSuffix(":\($0.port)") } } ?? false
        if isReplicated { return }
        state.withLock { state in
            state.tally.record(command, on: server)
            guard command.address?.hasPrefix("unix:") == false else { return }
            if state.requests.count >= Self.requestLimit { state.requests.removeFirst(Self.requestLimit / 2) }
            state.requests.append((server, command))
        }
    }
}
