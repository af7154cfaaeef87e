import CommandOutput
import Foundation
import Redlock
import RedlockCore

/// What `redlock run` was asked for, checked.
struct RunRequest: Sendable {
    let command: RunCommand
    let deployment: Deployment
    let timing: RunTiming
    let program: [UInt8]
    /// The command's words. The first one is its name.
    let arguments: [[UInt8]]

    var name: String { command.resources.map(Escaping.name).joined(separator: ", ") }

    /// How long to wait for the lock; nil means not to wait for a client that holds it.
    private var wait: Duration? { command.once ? nil : command.wait ?? deployment.configuration.waiting }
    private var fencing: Bool { command.takesToken(deployment) }
    /// Whether this process was itself started under one of these locks.
    private var isNested: Bool {
        let outer = ProcessInfo.processInfo.environment["REDLOCK_RESOURCE"]?.split(separator: "\n").map(String.init) ?? []
        return !command.resources.filter(outer.contains).isEmpty
    }
    /// Whether somebody wants to know why this takes so long. A thousand commands in the background would only ask the nodes for nothing.
    var explainsWait: Bool { isNested || !command.quiet && isatty(STDERR_FILENO) == 1 }

    var configuration: RedlockConfiguration {
        var configuration = deployment.configuration
        configuration.connection.clientName = "redlock-run"
        let program = URL(fileURLWithPath: String(decoding: arguments[0], as: UTF8.self)).lastPathComponent
        let name = command.name.map { HolderName($0) } ?? configuration.holderName ?? .process(program)
        configuration.holderName = command.noName ? nil : name
        return configuration
    }

    func takeLock(of redlock: Redlock) async throws(CommandFailure) -> Lease {
        do throws(RedlockError) {
            if let lease = try await lease(of: redlock) { return lease }
        } catch  where error.code != .contended {
            let nodes = error.nodes.filter { $0.outcome != .granted && $0.reason != nil }
            throw CommandFailure(
                status: error.code == .invalidConfiguration ? ExitStatus.usage : ExitStatus.notObtained,
                messages: [error.message] + nodes.map { "  \($0)" })
        } catch {}
        throw await refusal()
    }

    private func lease(of redlock: Redlock) async throws(RedlockError) -> Lease? {
        // It extends itself, and is given up early enough to end the command in time.
        let options = LeaseOptions(
            extendsItself: true, safetyMargin: timing.safetyMargin, fencing: fencing, atLeast: command.atLeast,
            waitingForNodes: command.waitForNodes)
        let (names, mode, ttl) = (command.resources, command.shared ? LockMode.shared : .exclusive, timing.ttl)
        if let permits = command.permits {
            let semaphore = redlock.semaphore(names[0], permits: permits)
            guard let wait else { return try await semaphore.tryAcquire(ttl: ttl, options: options)?.lease }
            return try await semaphore.acquire(ttl: ttl, waiting: wait, options: options).lease
        }
        if names.count == 1 {
            guard let wait else { return try await redlock.tryAcquire(names[0], mode, ttl: ttl, options: options) }
            return try await redlock.acquire(names[0], mode, ttl: ttl, waiting: wait, options: options)
        }
        if let wait { return try await redlock.acquire(names, mode, ttl: ttl, waiting: wait, options: options) }
        return try await redlock.tryAcquire(names, mode, ttl: ttl, options: options)
    }

    private func refusal() async -> CommandFailure {
        if command.quiet { return CommandFailure(command.statusIfHeld) }
        let end = wait.map { command.wait == nil ? "; it waited \($0.text), and --wait changes that" : "; --wait \($0.text) is over" }
        return CommandFailure(command.statusIfHeld, await explanation() + (end ?? ""))
    }

    /// Another client has the lock: which one, and whether waiting can help.
    func explanation() async -> String {
        let nesting = isNested ? "; this command was itself started under that lock, so leave this redlock run out" : ""
        if let permits = command.permits { return "all \(permits) permits of \(name) are taken\(nesting)" }
        // Nobody should wait long for the name of the holder.
        var deployment = deployment
        deployment.timeout = deployment.timeout ?? .seconds(1)
        let readings = await LockReading.read(command.resources.map { deployment.key(of: $0) }, on: deployment)
        for (resource, verdict) in zip(command.resources, readings.map(LockVerdict.init)) {
            let state: String
            switch verdict {
            case .held(let value, _, .some): state = "held by \(LockValue(value).name.map(Escaping.name) ?? "another client")"
            // Nobody will release these, or nobody knows.
            case .held, .split(_, isForeign: true), .unknown, .quarantined: state = verdict.sentence(nodes: deployment.endpoints.count)
            default: continue
            }
            return "the lock on \(Escaping.name(resource)) is \(state)\(nesting)"
        }
        return "the lock on \(name) is held by another client\(nesting)"
    }

    /// How the command's environment differs from ours; nil takes a variable out.
    func variables(of lease: Lease) -> [String: String?] {
        // Our settings and passwords are not the command's.
        let ours = ProcessInfo.processInfo.environment.keys.filter { $0.hasPrefix("REDLOCK_") } + deployment.passwordVariables
        // What an outer `redlock run` has set is not about this lock.
        let own = [
            "REDLOCK_RESOURCE": command.resources.joined(separator: "\n"),
            "REDLOCK_FENCING_TOKEN": fencing ? "\(lease.fencingToken)" : nil,
            // A permit is a lock whose name ends with its number.
            "REDLOCK_SLOT": command.permits.flatMap { _ in lease.resource.split(separator: "#").last.map(String.init) },
        ]
        return own.merging(command.passNodes ? [] : ours.map { ($0, nil) }) { own, _ in own }
    }
}
