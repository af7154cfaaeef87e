import CommandOutput
import Foundation
import Redlock
import RedlockCore
import RedlockNode

/// The validated arguments of `redlock run`, with the code that acquires its lock and builds the command's environment.
struct RunRequest: Sendable {
    let command: RunCommand
    let deployment: Deployment
    let timing: RunTiming
    let period: CronPeriod?
    let program: [UInt8]
    /// The argv of the command, beginning with its name.
    let arguments: [[UInt8]]
    /// The changes to our environment that hide or pass on our settings. They are made before the lock is taken, because they read a
    /// file, and a file system can hang.
    let settingVariables: [String: String?]

    /// The variables that describe the lock to the command.
    static let ownVariables = ["REDLOCK_RESOURCE", "REDLOCK_FENCING_TOKEN", "REDLOCK_SLOT"]
    /// How long `--try` waits for nodes by default. A job that cron starts has no second chance, so it must outlast a
    /// short stall, and the several attempts that connecting over a slow link takes.
    private static let waitForNodesWithTry = Duration.seconds(10)
    /// How long to keep trying to store a cooldown by default: enough for a failover and its pause.
    private static let usualWaitToStoreCooldown = Duration.seconds(300)

    /// The names of the locks, escaped for messages.
    var name: String { command.resources.map(Escaping.name).joined(separator: ", ") }

    /// How long to wait for the lock, or nil with `--try`.
    var wait: Duration? { command.once ? nil : command.wait ?? deployment.configuration.waiting }
    /// How long to wait while too few nodes vote; nil if that time is a part of `wait`.
    private var waitForNodes: Duration? {
        let limit = command.waitForNodes ?? deployment.configuration.waitingForNodes
        return command.once ? limit ?? Self.waitForNodesWithTry : limit
    }
    /// The lease's `atLeast`. With `--once-per`, the grant decides when the cooldown ends, and this time counts only if
    /// the process is killed.
    private var atLeast: Duration? { period.map { $0.length / 2 } ?? command.atLeast }
    var leavesCooldown: Bool { atLeast != nil }
    var waitToStoreCooldown: Duration { command.waitForNodes ?? Self.usualWaitToStoreCooldown }
    private var fencing: Bool { command.takesToken(deployment) }
    /// Whether this process was started by an outer `redlock run` that holds one of the same locks.
    var isNested: Bool {
        let outer = ProcessInfo.processInfo.environment["REDLOCK_RESOURCE"]?.utf8.split(separator: UInt8(ascii: "\n")) ?? []
        return !Set(outer.map { Array($0) }).isDisjoint(with: command.resources.map { Array($0.utf8) })
    }
    /// Whether a long wait prints who holds the lock. Background runs normally do not, because a thousand of them would
    /// query the nodes for a message that nobody reads.
    var explainsWait: Bool { isNested || !command.quiet && isatty(STDERR_FILENO) == 1 }

    /// Whether to wait for the end of a pause however long it is, because the user has set no limit for outages.
    var waitsThroughPauses: Bool {
        let limit = command.waitForNodes ?? command.wait ?? deployment.configuration.waitingForNodes
        return limit == nil
    }

    /// How long one call waits while too few nodes vote.
    var usualWaitForNodes: Duration { waitForNodes ?? wait ?? .zero }

    var configuration: RedlockConfiguration {
        var configuration = deployment.configuration
        configuration.connection.clientName = "redlock-run"
        let program = URL(fileURLWithPath: String(decoding: arguments[0], as: UTF8.self)).lastPathComponent
        if configuration.holderName == .process() { configuration.holderName = .process(program) }
        let name = command.name.map { HolderName($0) } ?? configuration.holderName
        configuration.holderName = command.noName ? nil : name
        return configuration
    }

    /// Acquires the lock, or throws the messages and the exit status that explain why it was not acquired.
    func takeLock(of redlock: Redlock, pauseWaiter: PauseWaiter) async throws(CommandFailure) -> Lease {
        do throws(RedlockError) {
            if let lease = try await lease(of: redlock, pauseWaiter: pauseWaiter) {
                if let period { lease.endCooldown(in: period.cooldown(at: .seconds(Date().timeIntervalSince1970))) }
                return lease
            }
        } catch {
            if error.code == .contended { throw await refusal(error, by: redlock) }
            throw pauseWaiter.hasSeenPauseRecur ? CommandFailure(ExitStatus.notObtained, error.message) : failure(error)
        }
        throw await refusal(nil, by: redlock)
    }

    /// The failure to report when the nodes have not decided who gets the lock.
    private func failure(_ error: RedlockError) -> CommandFailure {
        var messages = [error.message]
        if let pause = error.retryAfter {
            messages.append("--wait-for-nodes \(pause.components.seconds * 9 / 8 / 60 + 1)m covers this pause")
        } else if error.nodes.contains(where: \.isSilent) {
            messages.append("to wait longer, add --wait-for-nodes 1m; for distant nodes, add --timeout 3s")
        }
        return CommandFailure(
            status: error.code == .invalidConfiguration ? ExitStatus.usage : ExitStatus.notObtained, messages: messages)
    }

    /// Requests the lock, and does so again with the whole wait after each pause.
    private func lease(of redlock: Redlock, pauseWaiter: PauseWaiter) async throws(RedlockError) -> Lease? {
        while true {
            do throws(RedlockError) {
                return try await lease(of: redlock)
            } catch {
                guard await pauseWaiter.outlastPause(after: error) else { throw error }
            }
        }
    }

    private func lease(of redlock: Redlock) async throws(RedlockError) -> Lease? {
        // The lease extends itself, and counts as lost early enough to terminate the command within its validity.
        var options = LeaseOptions(
            extendsItself: true, safetyMargin: timing.safetyMargin, fencing: fencing, atLeast: atLeast,
            waitingForNodes: waitForNodes)
        // If the command never starts, another machine must be able to run it at once.
        options.armsCooldownLater = true
        let names = command.resources
        let mode = command.shared ? LockMode.shared : .exclusive
        let ttl = timing.ttl
        if let permits = command.permits {
            let semaphore = redlock.semaphore(names[0], permits: permits)
            guard let wait else { return try await semaphore.tryAcquire(ttl: ttl, options: options)?.lease }
            return try await semaphore.acquire(ttl: ttl, waiting: wait, options: options).lease
        }
        if names.count == 1 {
            guard let wait else {
                return try await redlock.acquireWithoutWaiting(names[0], mode, ttl: ttl, options: options)
            }
            return try await redlock.acquire(names[0], mode, ttl: ttl, waiting: wait, options: options)
        }
        if let wait { return try await redlock.acquire(names, mode, ttl: ttl, waiting: wait, options: options) }
        return try await redlock.acquireWithoutWaiting(names, mode, ttl: ttl, options: options)
    }

    /// The line that shows a warning about a node; nil if the user's options silence it.
    ///
    /// Cron mails every line, and a warning about a server's settings is the same every night. So `--quiet` shows only
    /// news: that a node's memory has really been full.
    ///
    /// The warning about `throwaway=true` is always shown: it is a mistake in production, where cron's mail may be its only sign.
    func message(for warning: NodeWarning, about node: NodeEndpoint, hasEvicted: Bool) -> String? {
        guard warning.topic == .eviction else {
            let isSilenced = command.quiet && warning.topic != .throwaway
            return isSilenced || !warning.isShownByCommands ? nil : "warning: \(node) \(warning)"
        }
        if command.quiet && !hasEvicted { return nil }
        return "warning: \(node) \(hasEvicted ? "has evicted keys, " : "")\(warning)"
    }

    /// The changes to our environment for the command. A nil value removes a variable.
    func variables(of lease: Lease) -> [String: String?] {
        // These are always set or removed, so that the values of an outer `redlock run` do not leak through.
        let own = [
            "REDLOCK_RESOURCE": command.resources.joined(separator: "\n"),
            "REDLOCK_FENCING_TOKEN": fencing ? "\(lease.fencingToken)" : nil,
            // A permit is a lock whose name ends with its number.
            "REDLOCK_SLOT": command.permits.flatMap { _ in lease.resource.unicodeScalars.split(separator: "#").last.map { String($0) } },
        ]
        return own.merging(settingVariables) { own, _ in own }
    }
}
