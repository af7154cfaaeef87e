import CommandOutput
import FaultyLinks
import RedisServers
import Synchronization

/// Watches the servers, to count the locks that a user's service takes, and to find a copy that holds one.
final class LockWatch: Sendable {
    /// An exclusive lock, and the copy that has asked for it.
    struct Holding: Sendable {
        let copy: Int
        let lock: GrantTally.Lock
        /// A number that tells this hold from others, even if a library uses one value for all.
        let grant: Int
        fileprivate let place: Place

        var pattern: LockPattern { LockPattern(lock.key) }

        func isCurrent() async -> Bool { await place.stores(lock) }
    }

    /// A server, and a lock's key there, with a voter's tag.
    fileprivate struct Place {
        let server: RedisServer
        let key: String

        func stores(_ lock: GrantTally.Lock) async -> Bool { await server.operate("GET", key) == lock.value }
    }

    private struct State {
        var tally: GrantTally
        /// The clients' last commands. A lock that is handed over is stored by its former holder's script, so only an earlier
        /// command with its value tells whose it is.
        var requests: [(server: Int, command: MonitoredCommand)] = []
        var monitors: [ServerMonitor] = []
        /// For each of the tally's latest locks, the vote that has completed its quorum.
        var grants: [GrantTally.Lock: (number: Int, place: Place)] = [:]
        /// The last `ECHO` of the harness that each server's monitor has reported.
        var echoes: [Int: String] = [:]
        var trials = FencingTrials()
        var longestMaxTTL = Duration.zero
    }

    private static let requestLimit = 4_000

    private let servers: [RedisServer]
    private let copies: Int
    private let proxy: FaultProxy?
    private let state: Mutex<State>

    /// - Parameter proxy: the copies' links to the servers, if all connections pass them.
    init(_ servers: [RedisServer], copies: Int, proxy: FaultProxy?, tally: GrantTally) async throws {
        self.proxy = proxy
        self.servers = servers
        self.copies = copies
        state = Mutex(State(tally: tally))
        let monitors = servers.indices.map { index in ServerMonitor(servers[index]) { [weak self] in self?.record($0, on: index) } }
        state.withLock { $0.monitors = monitors }
        guard await eventually({ monitors.allSatisfy(\.hasBegun) }) else { throw ToolFailure("a server did not respond to MONITOR") }
    }

    var grants: Int { state.withLock { $0.tally.count } }
    var longestTTL: Duration { state.withLock { $0.tally.longestTTL } }
    var latest: [GrantTally.Lock] { state.withLock { $0.tally.latest } }
    var mostVotes: Int { state.withLock { $0.tally.mostVotes } }
    var trials: FencingTrials { state.withLock { $0.trials } }
    /// The longest `maxTTL` that `readClientSettings` has seen.
    var longestMaxTTL: Duration { state.withLock { $0.longestMaxTTL } }

    func note(for pattern: LockPattern, _ change: (inout FencingTrials.Row) -> Void) { state.withLock { change(&$0.trials[pattern]) } }

    func noteSufficientDuration(_ duration: Duration) { state.withLock { $0.trials.sufficientDuration = duration } }

    /// Reads the `SharedSettings` in the names of the connected clients of our library.
    func readClientSettings() async {
        let lists = await concurrently(servers) { await $0.operate("CLIENT", "LIST") }
        let fields = lists.flatMap { $0.split(separator: ";") }
        let longest = fields.filter { $0.hasPrefix("ttl") }.compactMap { Int64($0.trimmingPrefix("ttl")) }.max() ?? 0
        state.withLock { $0.longestMaxTTL = max($0.longestMaxTTL, .milliseconds(longest)) }
    }

    /// Returns whether a frozen holder's lock has been granted again, and counts the takeover.
    func noteSuccessor(of frozen: Holding) async -> Bool {
        guard let successor = latest.first(where: { $0.key == frozen.lock.key && $0 != frozen.lock }) else { return false }
        // SIGSTOP misses a worker that has left the copy's session, as in a container.
        if await holding(of: successor)?.copy != frozen.copy { note(for: frozen.pattern) { $0.takeovers += 1 } }
        return true
    }

    /// The held lock that has had the fewest takeovers, or nil if none is held, or its holder is not known.
    func holding() async -> Holding? {
        let trials = trials
        let candidates = latest.map { (lock: $0, takeovers: trials[LockPattern($0.key)].takeovers) }
        for (lock, _) in candidates.sorted(by: { $0.takeovers < $1.takeovers }) {
            if let holding = await holding(of: lock), await holding.isCurrent() { return holding }
        }
        return nil
    }

    /// The locks that are held, including one that was granted an instant ago. All servers must be healthy.
    func currentHoldings() async -> [Holding] {
        await catchUp()
        let grants = state.withLock { $0.grants.sorted { $0.value.number > $1.value.number } }
        let holdings = await concurrently(grants) { lock, grant -> Holding? in
            guard await grant.place.stores(lock), let copy = await self.holding(of: lock)?.copy else { return nil }
            return Holding(copy: copy, lock: lock, grant: grant.number, place: grant.place)
        }
        return holdings.compactMap(\.self)
    }

    /// Waits until the monitors have reported all commands that the servers have executed so far.
    private func catchUp() async {
        let echo = "\(UInt64.random(in: 0 ... .max))"
        await concurrently(servers) { await $0.operate("ECHO", echo) }
        _ = await eventually(within: .seconds(1), every: .milliseconds(1)) {
            state.withLock { $0.echoes.values.count { $0 == echo } } == servers.count
        }
    }

    private func holding(of lock: GrantTally.Lock) async -> Holding? {
        let requests = state.withLock { $0.requests }
        guard let (server, command) = requests.last(where: { $0.command.words.contains(lock.value) }), let address = command.address,
            let key = command.words.dropFirst().first(where: { $0 == lock.key || $0.hasSuffix("}" + lock.key) })
        else { return nil }
        guard let copy = await copy(at: address, of: servers[server]), let grant = state.withLock({ $0.grants[lock] }) else { return nil }
        return Holding(copy: copy, lock: lock, grant: grant.number, place: Place(server: servers[server], key: key))
    }

    private func copy(at address: String, of server: RedisServer) async -> Int? {
        if let proxy, let port = address.split(separator: ":").last.flatMap({ Int($0) }) {
            return proxy.client(from: port, to: server.port)
        }
        let connection = await server.operate("CLIENT", "LIST").split(separator: "\n").first { $0.contains(" addr=\(address) ") }
        return (0..<copies).first { connection?.contains(CopyLogin($0).field) == true }
    }

    private func record(_ command: MonitoredCommand, on server: Int) {
        // A replica shows its primary's writes as those of a client.
        let isReplicated = command.address.map { address in servers.contains { address.hasSuffix(":\($0.port)") } } ?? false
        if isReplicated { return }
        state.withLock { state in
            if command.address?.hasPrefix("unix:") == true {
                if command.words.first == "ECHO" { state.echoes[server] = command.words.last }
                return
            }
            let countBefore = state.tally.count
            if let lock = state.tally.record(command, on: server) {
                let tally = state.tally
                state.trials[LockPattern(lock.key)].granted += tally.count - countBefore
                state.grants = state.grants.filter { tally.latest.contains($0.key) }
                state.grants[lock] = (tally.count, Place(server: servers[server], key: command.words[1]))
            }
            guard command.address != nil else { return }
            if state.requests.count >= Self.requestLimit { state.requests.removeFirst(Self.requestLimit / 2) }
            state.requests.append((server, command))
        }
    }
}
