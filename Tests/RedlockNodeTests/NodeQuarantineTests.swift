import RedlockCore
import Testing

@testable import RedlockNode

/// What a client knows about a server's age, beside what the server says.
@Suite("Trust in a server")
struct NodeQuarantineTests {
    private static let start = Instant(nanoseconds: 0)

    private static func server(_ run: String, uptime: Int64 = 86_400, at seconds: Int64, isAdmitted: Bool = false) -> ServerIdentity {
        var server = ServerIdentity(
            runID: run, uptimeSeconds: uptime, version: "7", flavour: "redis", mode: "standalone", readAt: start + .seconds(seconds))
        server.mark = isAdmitted ? .admitted : nil
        return server
    }

    private static func trust(quarantine: Nanoseconds? = .seconds(60)) -> NodeQuarantine {
        NodeQuarantine(quarantine: quarantine, longestLock: .seconds(60), drift: DriftBound())
    }

    /// The server tells its time, which is so much ahead of ours.
    private static func read(_ trust: inout NodeQuarantine, ahead: Nanoseconds, at now: Instant, took: Nanoseconds = .zero) {
        _ = trust.readClock(ahead + (now - start), askedAt: now, answeredAt: now + took)
    }

    @Test("the first server at an address is as old as it says")
    func first() {
        var trust = Self.trust()
        trust.meet(Self.server("a", at: 1))
        #expect(trust.quarantineEnd(at: Self.start + .seconds(1)) == nil)
        #expect(trust.fault(at: Self.start + .seconds(1)) == nil)
    }

    @Test("a server that took the place of another one is new, also if its machine had booted in the past and its clock was set since")
    func replaced() {
        var trust = Self.trust()
        trust.meet(Self.server("a", at: 1))
        trust.meet(Self.server("b", uptime: 600, at: 10))
        #expect(trust.quarantineEnd(at: Self.start + .seconds(69)) != nil)
        #expect(trust.fault(at: Self.start + .seconds(69))?.kind == .quarantined)
        // Another connection to the same process does not begin anew, and its uptime still does not count.
        trust.meet(Self.server("b", uptime: 630, at: 40))
        #expect(trust.quarantineEnd(at: Self.start + .seconds(69)) != nil)
        #expect(trust.quarantineEnd(at: Self.start + .seconds(72)) == nil)
    }

    @Test("an admission ends the quarantine, whenever it comes")
    func admitted() {
        var trust = Self.trust()
        trust.meet(Self.server("a", at: 1))
        trust.meet(Self.server("b", at: 10))
        trust.read(.admitted)
        #expect(trust.quarantineEnd(at: Self.start + .seconds(10)) == nil)
        trust.meet(Self.server("c", at: 20))
        #expect(trust.quarantineEnd(at: Self.start + .seconds(20)) != nil)
        trust.meet(Self.server("c", at: 21, isAdmitted: true))
        #expect(trust.quarantineEnd(at: Self.start + .seconds(21)) == nil)
    }

    @Test(
        "a restarted server that votes at once goes on with its locks, so what its clock gained meanwhile counts",
        arguments: [Nanoseconds.seconds(60), nil])
    func clocksOfRestarted(quarantine: Nanoseconds?) {
        for (ahead, isIgnored) in [(Int64(1), false), (30, true)] {
            var trust = Self.trust(quarantine: quarantine)
            trust.meet(Self.server("a", at: 1))
            Self.read(&trust, ahead: .zero, at: Self.start + .seconds(1))
            trust.meet(Self.server("b", uptime: 0, at: 3, isAdmitted: quarantine != nil))
            Self.read(&trust, ahead: .seconds(ahead), at: Self.start + .seconds(3))
            #expect(isIgnored || trust.forwardSteps.grantDelay(at: Self.start + .seconds(3)) >= .seconds(ahead))
            #expect((trust.quarantineEnd(at: Self.start + .seconds(62)) != nil) == isIgnored)
            #expect(trust.quarantineEnd(at: Self.start + .seconds(64)) == nil)
        }
    }

    @Test("a new server with another clock than the one before it is not reported as a step")
    func clocks() {
        var trust = Self.trust()
        func read(ahead: Int64, at seconds: Int64) -> Nanoseconds? {
            trust.readClock(
                .seconds(seconds + ahead), askedAt: Self.start + .seconds(seconds), answeredAt: Self.start + .seconds(seconds))
        }
        trust.meet(Self.server("a", at: 1))
        #expect(read(ahead: 0, at: 1) == nil)
        trust.meet(Self.server("b", at: 2))
        #expect(read(ahead: 30, at: 3) == nil)
        // Another connection to the same process must still notice.
        trust.meet(Self.server("b", at: 4))
        #expect(read(ahead: 60, at: 5) != nil)
    }

    @Test("small steps forward delay its grants, and add up to a quarantine", arguments: [Nanoseconds.seconds(60), nil])
    func smallSteps(quarantine: Nanoseconds?) {
        var trust = Self.trust(quarantine: quarantine)
        trust.meet(Self.server("a", at: 1))
        Self.read(&trust, ahead: .zero, at: Self.start + .seconds(10))
        Self.read(&trust, ahead: .seconds(1), at: Self.start + .seconds(10))
        #expect(trust.quarantineEnd(at: Self.start + .seconds(10)) == nil)
        #expect(trust.forwardSteps.grantDelay(at: Self.start + .seconds(69)) == .seconds(1))
        #expect(trust.forwardSteps.grantDelay(at: Self.start + .seconds(70)) == .zero)
        Self.read(&trust, ahead: .milliseconds(2_100), at: Self.start + .seconds(11))
        #expect(trust.quarantineEnd(at: Self.start + .seconds(11)) == Self.start + .seconds(71))
    }

    @Test("setting a clock back restores no key, so it shortens neither a quarantine nor a delay", arguments: [Int64(1), 60])
    func forwardAndBack(seconds: Int64) {
        var trust = Self.trust()
        trust.meet(Self.server("a", at: 1))
        Self.read(&trust, ahead: .zero, at: Self.start + .seconds(10))
        Self.read(&trust, ahead: .seconds(seconds), at: Self.start + .seconds(10))
        let later = Self.start + .seconds(12)
        let (end, delay) = (trust.quarantineEnd(at: later), trust.forwardSteps.grantDelay(at: later))
        #expect(end != nil || delay >= .seconds(seconds))
        Self.read(&trust, ahead: .zero, at: later)
        #expect(trust.quarantineEnd(at: later) == end && trust.forwardSteps.grantDelay(at: later) == delay)
    }

    @Test("a step counts in full, also if the clock was slewed the other way meanwhile")
    func stepWhileSlewed() {
        var trust = Self.trust()
        trust.meet(Self.server("a", at: 0))
        Self.read(&trust, ahead: .zero, at: Self.start)
        Self.read(&trust, ahead: .milliseconds(1_000 - 250), at: Self.start + .seconds(3))
        #expect(trust.forwardSteps.grantDelay(at: Self.start + .seconds(3)) >= .seconds(1))
    }

    @Test("a clock that is slewed by a twelfth, forward and back, delays no grant", arguments: [Int64(50), 2_000, 10_000])
    func slewed(millisecondsBetweenReadings: Int64) {
        var trust = Self.trust()
        trust.meet(Self.server("a", at: 0))
        for time in stride(from: Int64(0), to: 400_000, by: Int(millisecondsBetweenReadings)) {
            let now = Self.start + .milliseconds(time)
            let gained = min(time, 400_000 - time) / 12
            Self.read(&trust, ahead: .milliseconds(gained), at: now, took: Nanoseconds(time % 7 * 100_000))
            #expect(trust.quarantineEnd(at: now) == nil && trust.forwardSteps.grantDelay(at: now) == .zero)
        }
    }

    @Test("answers that take long, or are read late, do not look like steps")
    func late() {
        var trust = Self.trust()
        var random = SeededRandom(1)
        trust.meet(Self.server("a", at: 0))
        for second in 0..<1_000 {
            let now = Self.start + .seconds(Int64(second))
            let (there, back) = (Int64.random(in: 0...450, using: &random), Int64.random(in: 0...450, using: &random))
            Self.read(&trust, ahead: .seconds(5) + .milliseconds(there), at: now, took: .milliseconds(there + back))
            #expect(trust.forwardSteps.grantDelay(at: now + .seconds(1)) == .zero)
        }
    }

    @Test("after its clock was set far forward its votes wait, also if it was admitted; it has forgotten nothing")
    func clock() {
        var trust = Self.trust()
        trust.meet(Self.server("a", at: 1))
        Self.read(&trust, ahead: .zero, at: Self.start + .seconds(10))
        Self.read(&trust, ahead: .seconds(3600), at: Self.start + .seconds(10))
        trust.meet(Self.server("a", at: 20, isAdmitted: true))
        #expect(trust.quarantineEnd(at: Self.start + .seconds(69)) != nil)
        #expect(trust.restartQuarantineEnd <= Self.start + .seconds(20))
        #expect(trust.quarantineEnd(at: Self.start + .seconds(72)) == nil)
    }

    /// What a client that connects now learns from the server.
    private static func newcomer(to server: ServerIdentity, _ mark: AdmissionMark?) -> NodeQuarantine {
        var (server, trust) = (server, trust())
        server.mark = mark
        trust.meet(server)
        return trust
    }

    @Test("who has watched a server for a whole quarantine vouches for it, if its clock was set back since its start")
    func watched() throws {
        var trust = Self.trust()
        var server = Self.server("a", uptime: 0, at: 0)
        server.secondsUntilStart = 3_600
        trust.meet(server)
        #expect(trust.mark(at: Self.start + .seconds(60)) == nil, "it has not watched for long enough")
        let (mark, lasts) = try #require(trust.mark(at: Self.start + .seconds(63)))
        #expect(mark == .watched(.seconds(60)) && lasts > .seconds(3_600))
        #expect(Self.newcomer(to: server, nil).quarantineEnd(at: Self.start) != nil)
        #expect(Self.newcomer(to: server, mark).quarantineEnd(at: Self.start) == nil)
        #expect(Self.newcomer(to: server, .watched(.seconds(59))).quarantineEnd(at: Self.start) != nil, "a lock may last longer")
        server.wasReplica = true
        #expect(Self.newcomer(to: server, mark).quarantineEnd(at: Self.start) == .distantFuture)
        // If its clock is set while it is watched, or ours is, the watch begins anew.
        Self.read(&trust, ahead: .zero, at: Self.start + .seconds(63))
        Self.read(&trust, ahead: .seconds(-10), at: Self.start + .seconds(63))
        #expect(trust.mark(at: Self.start + .seconds(120)) == nil && trust.mark(at: Self.start + .seconds(126)) != nil)
    }

    @Test("who knows that a server is younger than it says tells the others, who do not repeat it")
    func young() throws {
        var trust = Self.trust()
        trust.meet(Self.server("a", at: 0))
        let server = Self.server("b", at: 10)
        trust.meet(server)
        let (mark, lasts) = try #require(trust.mark(at: Self.start + .seconds(20)))
        #expect(mark == .young && lasts > .seconds(50) && lasts < .seconds(53))
        var newcomer = Self.newcomer(to: server, mark)
        #expect(newcomer.quarantineEnd(at: Self.start + .seconds(69)) != nil)
        #expect(newcomer.mark(at: Self.start + .seconds(20)) == nil)
        newcomer.read(nil)
        #expect(newcomer.quarantineEnd(at: Self.start + .seconds(69)) == nil, "the mark has expired")
        // Its clock is set only after its start.
        trust.meet(Self.server("c", uptime: 5, at: 100))
        #expect(trust.mark(at: Self.start + .seconds(101)) == nil)
        Self.read(&trust, ahead: .zero, at: Self.start + .seconds(102))
        Self.read(&trust, ahead: .seconds(3_600), at: Self.start + .seconds(102))
        #expect(trust.mark(at: Self.start + .seconds(102))?.mark == .young)
    }

    @Test("who was away when a server began waits for it, and does not keep others from it")
    func away() {
        var trust = Self.trust()
        trust.meet(Self.server("a", at: 0))
        trust.heard(Self.start + .seconds(100))
        trust.meet(Self.server("b", uptime: 50, at: 1_000))
        #expect(trust.quarantineEnd(at: Self.start + .seconds(1_059)) != nil)
        for second in 1_000..<1_200 { #expect(trust.mark(at: Self.start + .seconds(Int64(second))) == nil) }
        // Its clock was set before this client came back.
        trust.heard(Self.start + .seconds(1_200))
        trust.meet(Self.server("c", uptime: 50, at: 1_210))
        #expect(trust.mark(at: Self.start + .seconds(1_221))?.mark == .young)
    }

    @Test("nobody has to be told about a server whose uptime is right", arguments: [0, 1, 30, 60, 61, 86_400])
    func honest(uptime: Int64) {
        var trust = Self.trust()
        trust.meet(Self.server("a", uptime: uptime, at: 0))
        for second in 0..<200 { #expect(trust.mark(at: Self.start + .seconds(Int64(second))) == nil) }
    }

    @Test("a mark counts for the process and the data that it names")
    func marks() {
        var server = Self.server("a", at: 0)
        server.replicationID = "d"
        // Without the data, as earlier versions and scripts write it. It may have come back with the data of another server.
        #expect(AdmissionMark("a", of: server) == .admitted)
        server.hasFormerData = true
        #expect(AdmissionMark("a", of: server) == nil)
        for mark in [AdmissionMark.admitted, .young, .watched(.seconds(60))] {
            let words = mark.command(for: server, lasting: .seconds(1))
            #expect(words.count == 5 && words[4] == "1000")
            #expect(AdmissionMark(words[2], of: server) == mark)
            #expect(AdmissionMark(words[2], of: Self.server("b", at: 0)) == nil)
            var other = server
            other.replicationID = "e"
            #expect(AdmissionMark(words[2], of: other) == nil)
        }
        for text in ["", " ", "a d", "a d 1 2", "aa"] { #expect(AdmissionMark(text, of: server) == nil) }
    }
}
