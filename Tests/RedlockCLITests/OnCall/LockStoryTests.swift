import CommandOutput
import Redlock
import RedlockCore
import RedlockNode
import TestSupport
import Testing

@testable import RedlockCLI

@Suite("Each kind of lock and each ending, from samples", .takesTurns)
struct LockStoryTests {
    /// The keys of a story over time. The holder has got a ttl of 30 s just before the watch began, and extends it every 10 s.
    private struct Keys {
        let story: LockStory
        /// The phase against the reads of `watch`, so that some stories need an expiry check.
        var grantedAt = Duration.milliseconds(-300)

        private static let ttl = Duration.seconds(30)
        static let endingAt = Duration.milliseconds(15_500)

        private func expiry(at time: Duration) -> Duration {
            let extensions = story.kind == .foreign ? 0 : Int((time - grantedAt) / .seconds(10))
            return grantedAt + .seconds(10) * extensions + Self.ttl
        }

        /// When the holder's key or share goes, and until when it would last without that.
        private func holderTimes(at time: Duration) -> (goesAt: Duration, expiresAt: Duration) {
            guard time >= Self.endingAt, story.ending != .waiterKilled else { return (.seconds(999), expiry(at: time)) }
            if story.ending == .killed || story.ending == .frozen { return (expiry(at: Self.endingAt), expiry(at: Self.endingAt)) }
            let atLeastEnd = grantedAt + .seconds(20)
            return story.kind == .readerAtLeast && story.ending != .forced ? (atLeastEnd, atLeastEnd) : (Self.endingAt, Self.endingAt)
        }

        func batch(at time: Duration) -> ReadingBatch {
            let (goesAt, expiresAt) = holderTimes(at: time)
            let isOver = time >= goesAt
            let isInCooldown = isOver && story.leavesCooldown && [.released, .handedOver].contains(story.ending)
            let isWaiting = story.hasHeir && (!isOver || isInCooldown) && (story.ending != .waiterKilled || time < Self.endingAt)
            let waiters = isWaiting ? [QueuedWaiter("heir")] : []
            let value = story.kind == .foreign ? "another-library's-token" : lockValue("old")
            let counter: UInt64? = story.kind == .unfenced || story.kind == .foreign ? nil : 7
            var node = LockSnapshot(state: .free, fencing: counter)
            if !isOver {
                let left = expiresAt - time
                node = story.isReader ? .sharing(["old"], left: left, waiters: waiters) : .holding(value, left: left, counter: counter)
                node.waiters = waiters
            } else if isInCooldown {
                node = .holding("redlock.cooldown 5 6 old", left: .seconds(3600) - time, counter: counter, waiters: waiters)
            } else if story.hasHeir {
                node = .holding(lockValue("heir"), left: Self.ttl, counter: 8)
            }
            var batch = ReadingBatch(at: time, [LockReading(story.lock, onAll: node)])
            if story.kind == .permit {
                let turnstile = isWaiting ? LockSnapshot.holding(lockValue("heir"), left: .seconds(2)) : .free
                batch.locks.append(LockReading("\(story.resource)#turnstile-1", onAll: turnstile))
            }
            if story.ending == .forced, isOver {
                let marker = ForcedRelease(key: Array(story.lock.utf8), value: story.isReader ? LockValue.shared : Array(value.utf8))
                batch.markers[marker] = .seconds(120) - time
            }
            return batch
        }
    }

    @Test(arguments: LockStory.Ending.allCases)
    func `inspect, list, watch and a refusal agree on who holds and who waits`(ending: LockStory.Ending) throws {
        for story in LockStory.all(ending) {
            let batch = Keys(story: story).batch(at: .zero)
            let semaphore = SemaphoreReading.all(among: batch.locks).first
            let lock = batch.locks[0]
            let inspected = InspectedLock(lock: semaphore == nil ? lock : .free, nodes: ["a", "b", "c"], semaphore: semaphore)
            #expect(inspected.row.kind?.rawValue == story.shownKind && inspected.row.waitingNames ?? [] == story.waiters, "\(story)")

            var list = LockListWriter(width: .max)
            let listed = list.text(of: batch.locks.filter(\.hasValue))
            for text in [inspected.lines(width: 200).joined(), listed] {
                let words = text.split { !$0.isLetter }
                #expect(["old", "heir"].filter { words.contains($0[...]) } == story.holders + story.waiters, "\(story): \(text)")
                #expect(!text.contains("turnstile"), "\(story): \(text)")
            }
            #expect(lock.obstacle(toReader: false)?.hasSuffix(story.holders.first ?? "another client") == true, "\(story)")

            var model = WatchModel(nodes: ["a"])
            let events = model.take(WatchSample(at: .zero, batch.locks))
            #expect(events.compactMap(\.holderName) == story.holders, "\(story)")
            #expect(model.summary.held == 1 && model.summary.waiting == story.waiters.count, "\(story)")
        }
    }

    @Test(arguments: LockStory.Ending.allCases, [1, 5])
    func `watch tells each ending, and counts only losses`(ending: LockStory.Ending, interval: Int) {
        for story in LockStory.all(ending) {
            for phase in [-50, -300, -950] {
                let keys = Keys(story: story, grantedAt: .milliseconds(phase))
                var model = WatchModel(nodes: ["a"])
                let length = ending == .waiterKilled ? 25 : story.kind == .foreign ? 35 : 45
                let events = model.watch(for: .seconds(length), every: .seconds(interval), keys.batch)
                #expect(story.isTold(by: Array(events.stories.dropFirst())), "\(story), \(phase) ms: \(events.stories)")
                #expect((model.summary.lossesPerS > 0) == (ending == .killed || ending == .frozen), "\(story), \(phase) ms")
                if ending == .waiterKilled { #expect(model.summary.waiting == 0, "\(story)") }
            }
        }
    }

    @Test(arguments: LockStory.Ending.allCases) func `a job's run is running only until its ending`(ending: LockStory.Ending) throws {
        for story in LockStory.all(ending).filter(\.isJob) {
            let state = ending == .released || ending == .handedOver ? "completed" : "started"
            let cron = story.kind == .cronJob ? " cron=3600000" : ""
            let record = JobRecord(text: "redlock.job 0 1 \(state) 0 from=0 until=3600000 began=0\(cron) by=old")
            let lock = Keys(story: story).batch(at: .seconds(45)).locks[0]
            let row = JobRow(JobSnapshot(name: story.resource, record: record, lock: lock, timeMs: 45_000), template: CommandTemplate())
            #expect(row.outcome.rawValue == story.outcomes[0], "\(story)")
        }
    }
}
