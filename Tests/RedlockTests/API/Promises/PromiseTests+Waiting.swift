import Redlock
import RedlockTesting
import Testing

/// The rows about calls that do not have their lock yet.
extension PromiseTests {
    @Test(arguments: LockKind.allCases)
    func `waiting limits the wait for a holder, and the call leaves nothing taken`(kind: LockKind) async throws {
        try await PromiseCell.run(kind, .atOnce) { cell in
            let blocker = try await cell.block()
            let call = await cell.call(.extending(atLeast: .seconds(30)), waiting: .seconds(11))
            await cell.fleet.advance(by: .milliseconds(10_990))
            #expect(!call.hasEnded)
            await cell.fleet.advance(by: .seconds(1))
            #expect(kind.isEndless ? !call.hasEnded : call.error?.code == .contended && call.error?.resource == "z")
            guard call.hasEnded else { return }
            await blocker.release()
            #expect(await !cell.hasKeys())
        }
    }

    @Test(arguments: LockKind.limited)
    func `a caller that is frozen beyond its wait has lost nothing`(kind: LockKind) async throws {
        try await PromiseCell.run(kind) { cell in
            let blocker = try await cell.block()
            let call = await cell.call(waiting: .seconds(2))
            await cell.fleet.advance(by: .seconds(1))
            await cell.fleet.pause(cell.client)
            await blocker.release()
            await cell.fleet.advance(by: .seconds(5))
            await cell.fleet.resume(cell.client)
            await cell.fleet.advance(by: .seconds(1))
            #expect(call.hasBegun || call.hasEnded)
            #expect(call.error?.code != .lost && cell.client.statistics.lost == 0)
        }
    }

    @Test(arguments: LockKind.allCases.filter { $0 != .job })
    func `callers are served in order, across clients`(kind: LockKind) async throws {
        try await PromiseCell.run(kind) { cell in
            let blocker = try await cell.block()
            var calls: [ObservedCall] = []
            // No writer comes behind a reader of its own client, where another client's reader could pass it.
            let rivalTurns = kind == .shared ? [2, 4, 5] : [3, 5]
            for turn in 0..<6 {
                let redlock = rivalTurns.contains(turn) ? cell.rival : cell.client
                // Readers do not wait for each other, so every second one is a writer.
                let kind = kind == .shared && turn.isMultiple(of: 2) ? .lock : kind
                let call = await cell.observe {
                    try await kind.run(on: redlock, ttl: .seconds(30), waiting: .seconds(60), options: .extending, $0)
                }
                calls.append(call)
                await cell.fleet.advance(by: .milliseconds(50))
            }
            await blocker.release()
            for turn in calls.indices {
                await cell.fleet.advance(by: .milliseconds(50))
                try #require(calls.indices.filter { calls[$0].hasBegun } == Array(0...turn))
                calls[turn].task.cancel()
            }
        }
    }

    @Test(arguments: LockKind.limited)
    func `a call that does not wait returns nil only if the lock is taken`(kind: LockKind) async throws {
        try await PromiseCell.run(kind) { cell in
            let holders = try await kind.runIfAvailable(on: cell.client) { await cell.fleet.nodes(holding: kind.contestedLock) }
            #expect(holders == 3)
            await cell.fleet.take("inner")
            let inner = await #expect(throws: RedlockError.self) {
                try await kind.runIfAvailable(on: cell.client) { try await cell.client.withLock("inner", waiting: .zero) { 42 } }
            }
            #expect(inner?.code == .contended && inner?.resource == "inner")
            await cell.fleet.take(kind.contestedLock)
            let refused = try await kind.runIfAvailable(on: cell.client) {
                Issue.record("it ran without the lock")
                return 42
            }
            #expect(refused == nil)
            for node in 1...2 { await cell.fleet.kill(node: node) }
            let outage = await #expect(throws: RedlockError.self) { try await kind.runIfAvailable(on: cell.client) { 42 } }
            #expect(outage?.code == .unreachable)
        }
    }

    @Test(arguments: LockKind.allCases)
    func `an unusable option is refused before the wait`(kind: LockKind) async throws {
        try await PromiseCell.run(kind, .atOnce) { cell in
            await cell.fleet.take(kind.contestedLock)
            _ = await cell.call()
            let unusable = [
                LeaseOptions(extendsItself: true, maximumHold: .zero), LeaseOptions(extendsItself: true, safetyMargin: PromiseCell.ttl),
                .extending(atLeast: .seconds(-1)),
            ]
            for options in unusable { #expect(await cell.call(options).error?.code == .invalidConfiguration) }
        }
    }

    // MARK: Cancellation

    @Test(arguments: LockKind.allCases, [true, false])
    func `cancellation ends a wait at once, and leaves the holder alone`(kind: LockKind, areNodesFrozen: Bool) async throws {
        try await PromiseCell.run(kind) { cell in
            let blocker = try await cell.block()
            // A grant needs only two nodes, so the call could otherwise reach the third before the blocker does.
            await cell.settle()
            let call = await cell.call(.extending(atLeast: .seconds(30)))
            await cell.fleet.advance(by: .milliseconds(50))
            if areNodesFrozen { await cell.freezeNodes() }
            call.task.cancel()
            await cell.settle()
            #expect(kind.isEndless ? call.hasReturned : call.error?.code == .cancelled)
            await cell.resumeNodes()
            #expect(await cell.fleet.nodes(holding: kind.contestedLock) == 3)
            await blocker.release()
            #expect(await !cell.hasKeys())
            #expect(!call.hasBegun)
        }
    }

    @Test(arguments: LockKind.allCases)
    func `a task that is cancelled before its call takes nothing`(kind: LockKind) async throws {
        try await PromiseCell.run(kind) { cell in
            let call = await cell.observe { body in
                withUnsafeCurrentTask { $0?.cancel() }
                try await kind.run(on: cell.client, ttl: PromiseCell.ttl, waiting: .seconds(60), options: .extending, body)
            }
            #expect(kind.isEndless ? call.hasReturned : call.error?.code == .cancelled)
            #expect(cell.client.statistics.granted == 0)
        }
    }

    // MARK: Outages

    @Test(arguments: LockKind.allCases, [nil, Duration.zero, .seconds(4)])
    func `waitingForNodes limits the wait in an outage`(kind: LockKind, limit: Duration?) async throws {
        try await PromiseCell.run(kind, .atOnce) { cell in
            for node in 1...2 { await cell.fleet.kill(node: node) }
            await cell.fleet.advance(by: .seconds(3))
            let endsAt = cell.fleet.elapsed + (limit ?? .seconds(2))
            let call = await cell.call(LeaseOptions(extendsItself: true, waitingForNodes: limit), waiting: .seconds(2))
            await cell.advance(to: endsAt + .milliseconds(100))
            #expect(!call.hasBegun && call.hasEnded != kind.isEndless)
            guard let end = call.events.end else { return }
            #expect(call.error?.code == .unreachable && end.at >= endsAt - .milliseconds(10))
        }
    }

    @Test(arguments: LockKind.allCases)
    func `with waitingForNodes, a call outlasts an outage that is longer than its wait`(kind: LockKind) async throws {
        try await PromiseCell.run(kind, .atOnce) { cell in
            await cell.freezeNodes()
            let call = await cell.call(LeaseOptions(extendsItself: true, waitingForNodes: .seconds(30)), waiting: .seconds(1))
            await cell.fleet.advance(by: .seconds(4))
            await cell.resumeNodes()
            await cell.fleet.advance(by: .seconds(2))
            #expect(call.hasBegun)
        }
    }

    @Test(arguments: LockKind.limited)
    func `a call gives up early if a pause outlasts it, and says when to retry`(kind: LockKind) async throws {
        try await PromiseCell.run(kind, .atOnce) { cell in
            for node in 1...2 {
                await cell.fleet.kill(node: node)
                try await cell.fleet.restart(node: node)
            }
            await cell.fleet.advance(by: .seconds(3))
            let call = await cell.call(waiting: .seconds(10))
            await cell.fleet.advance(by: .milliseconds(110))
            #expect(call.error?.code == .unreachable)
            #expect(try #require(call.error?.retryAfter) > .seconds(50))
        }
    }
}
