import Redlock
import RedlockTesting
import Synchronization
import TestSupport
import Testing

/// Nested calls inside a body that already holds the lock.
@Suite(.takesTurns, .timeLimit(.minutes(5)), .namesSeed) struct ReentrancyTests {
    @Test func `a nested call reuses the held lease, and the outermost call releases it`() async throws {
        try await withVirtualClient { fleet, redlock in
            let tokens = try await redlock.withLock("r", ttl: .seconds(10)) { outer in
                let inner = try await redlock.withLock("r", ttl: .seconds(10), options: .reentrant) { $0.fencingToken }
                // The inner body has ended, and the lock is held as before.
                try await outer.extend()
                return [outer.fencingToken, inner]
            }
            #expect(tokens[0] == tokens[1])
            #expect(await fleet.nodes(holding: "r") == 0)
        }
    }

    @Test func `nesting without saying so is an error instead of a wait for oneself`() async throws {
        try await withVirtualClient { fleet, redlock in
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("r", ttl: .seconds(10)) { _ in
                    try await redlock.withLock("r", ttl: .seconds(10)) { _ in }
                }
            }
            #expect(error?.code == .nested)
            #expect(error?.message.contains(".reentrant") == true)
            // `.reentrant` would not help here.
            let upgrade = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("r", .shared, ttl: .seconds(10)) { _ in
                    try await redlock.withLock("r", ttl: .seconds(10)) { _ in }
                }
            }
            #expect(upgrade?.code == .nested && upgrade?.message.contains("cannot hold it exclusively") == true)
            // Nesting is allowed for a different resource.
            try await redlock.withLock("r", ttl: .seconds(10)) { _ in try await redlock.withLock("s", ttl: .seconds(10)) { _ in } }
        }
    }

    @Test func `a task that the body starts waits for its end, and a call that the body waits for says so`() async throws {
        try await withVirtualClient { fleet, redlock in
            let task = try await redlock.withLock("r", ttl: .seconds(60)) { lease in
                let before = await fleet.commands()
                let task = Task { try await redlock.withLock("r", waiting: .seconds(50)) { $0.fencingToken > lease.fencingToken } }
                #expect(await fleet.commands() > before, "the task asks for the lock")
                return task
            }
            #expect(try await task.value)

            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("r") { try await Task { try await redlock.withLock("r", waiting: .zero) {} }.value }
            }
            #expect(error?.code == .nested && error?.message.contains("if its closure waits for this call") == true)
            // What is locked in between does not hide who waits for whom. This would take an hour.
            let indirect = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("r") {
                    try await redlock.withLock("s") { try await redlock.withUninterruptedLock("r", waiting: .seconds(3_600)) {} }
                }
            }
            #expect(indirect?.code == .nested)
            #expect(fleet.elapsed < .seconds(60))
        }
    }

    @Test func `the advice for several names is not the option that they have already`() async throws {
        try await withVirtualClient { _, redlock in
            let error = await #expect(throws: RedlockError.self) {
                try await redlock.withLock("a") { try await redlock.withLock(["a", "b"], options: .reentrant) {} }
            }
            #expect(error?.code == .nested && error?.message.hasSuffix("lock only the other names here, or all of them outside") == true)
        }
    }

    @Test func `a task that outlives the body does not find itself holding`() async throws {
        try await withVirtualClient { fleet, redlock in
            let (proceed, go) = AsyncStream.makeStream(of: Void.self)
            let (child, first) = try await redlock.withLock("r", ttl: .seconds(10)) { lease in
                let child = Task {
                    for await _ in proceed {}
                    return try await redlock.withLock("r", ttl: .seconds(10), options: .reentrant) { $0.fencingToken }
                }
                return (child, lease.fencingToken)
            }
            #expect(await fleet.nodes(holding: "r") == 0)
            go.finish()
            // The child task had to ask the nodes, and got a lease of its own.
            #expect(try await child.value > first)
        }
    }

    @Test func `a body that is still inside when the outermost ends keeps the lock, also for those inside it`() async throws {
        try await withVirtualClient { fleet, redlock in
            let (proceed, go) = AsyncStream.makeStream(of: Void.self)
            let (entered, inside) = AsyncStream.makeStream(of: Void.self)
            let child = try await redlock.withLock("r", ttl: .seconds(60)) { lease in
                let child = Task {
                    try await redlock.withLock("r", ttl: .seconds(60), options: .reentrant) { lease in
                        inside.finish()
                        for await _ in proceed {}
                        let error = await #expect(throws: RedlockError.self) {
                            try await redlock.acquire("r", ttl: .seconds(60), options: .manual)
                        }
                        #expect(error?.code == .nested, "it waited for itself")
                        let isSame = try await redlock.withLock("r", ttl: .seconds(60), options: .reentrant) { $0 === lease }
                        return isSame && lease.isValid
                    }
                }
                for await _ in entered {}
                return child
            }
            #expect(await fleet.nodes(holding: "r") == 3)
            go.finish()
            #expect(try await child.value)
            #expect(await fleet.nodes(holding: "r") == 0)
        }
    }

    @Test func `a nested call does not reuse a released lease, even if another client has the lock`() async throws {
        try await withVirtualClient { fleet, redlock in
            try await withClient(of: fleet) { other in
                let entered = Mutex(false)
                let result = try await redlock.withLock("r", ttl: .seconds(10)) { outer in
                    await outer.release()
                    let theirs = try await other.acquire("r", ttl: .seconds(10), options: .manual)
                    let error = await #expect(throws: RedlockError.self) {
                        try await redlock.withLock("r", ttl: .seconds(10), options: .reentrant) { _ in entered.withLock { $0 = true } }
                    }
                    #expect(error?.code == .lost)
                    await theirs.release()
                    // What is no longer held can be taken anew.
                    return try await redlock.withLock("r", ttl: .seconds(10)) { $0.isValid }
                }
                #expect(result)
                #expect(!entered.withLock { $0 })
            }
        }
    }

    @Test func `a nested body gives no result if the lock was released around it`() async throws {
        try await withVirtualClient { fleet, redlock in
            let result = try await redlock.withLock("r", ttl: .seconds(10)) { outer in
                let error = await #expect(throws: RedlockError.self) {
                    try await redlock.withLock("r", ttl: .seconds(10), options: .reentrant) { _ in await outer.release() }
                }
                #expect(error?.code == .lost)
                return 1
            }
            // Releasing one's own lock early is deliberate, so it is no error.
            #expect(result == 1)
        }
    }

    @Test func `names are told apart by their bytes, as the nodes do it`() async throws {
        try await withVirtualClient { fleet, redlock in
            let one = "caf\u{E9}"
            let two = "cafe\u{301}"
            #expect(one == two, "Swift takes them for the same")
            try await redlock.withLock(one, ttl: .seconds(10)) { outer in
                try await redlock.withLock(two, ttl: .seconds(10), options: .reentrant) { inner in
                    #expect(inner !== outer)
                    for name in [one, two] { #expect(await fleet.nodes(holding: name) == 3) }
                }
            }
        }
    }

    @Test func `each option that a reentrant call does not get is logged once`() async throws {
        try await inEachOrder(seeds: 0..<1) { fleet in
            let log = RecordedLog()
            let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
            var options = LeaseOptions(extendsItself: true, maximumHold: .seconds(9), fencing: true, atLeast: .seconds(1), reentrant: true)
            try await redlock.withLock("same", options: options) { [options] _ in try await redlock.withLock("same", options: options) {} }
            for margin in [nil, Duration.seconds(5)] {
                options.safetyMargin = margin
                let token = try await redlock.withLock("r", options: LeaseOptions(extendsItself: false, fencing: false)) { [options] _ in
                    try await redlock.withLock("r", options: options) { $0.fencingToken }
                }
                #expect(token == 0)
            }
            #expect(log.count("its safetyMargin has no effect") > 0)
            for name in ["fencing", "extendsItself", "atLeast", "maximumHold"] { #expect(log.count("its \(name) has no effect") == 1) }
            #expect(log.count("same") == 0)
        }
    }

    @Test func `a reader that waits behind a writer inside its own lock is logged`() async throws {
        try await withVirtualClient(seeds: 0..<1) { fleet, other in
            let log = RecordedLog()
            let redlock = try Redlock(configuration: fleet.configuration, logger: log.logger)
            try await redlock.withLock("r", .shared) { _ in
                try await Task { try await redlock.withLock("r", .shared) {} }.value
                let writer = TimedCall(in: fleet) { try await other.acquire("r") }
                await fleet.advance(by: .seconds(2))
                try await Task { try await redlock.withLock("r", .shared, options: .reentrant) {} }.value
                #expect(writer.outcome == .pending)
                try await Task { try await redlock.withLock("r", .shared) {} }.value
            }
            #expect(log.count("a nested call waits") == 1)
        }
    }

    private final class Result: Sendable {}

    @Test func `a nested call leaves nothing behind until the outermost ends`() async throws {
        try await withVirtualClient { fleet, redlock in
            try await redlock.withLock("r", ttl: .seconds(10)) { _ in
                weak var left: Result?
                do {
                    let result = try await redlock.withLock("r", ttl: .seconds(10), options: .reentrant) { _ in Result() }
                    left = result
                }
                await fleet.settle()
                #expect(left == nil)
            }
        }
    }
}
