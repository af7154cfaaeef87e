import RedlockCore
import TestSupport
import Testing

@testable import RedlockNode

@Suite("Handshake", .takesTurns)
struct HandshakeTests {
    private static let info = """
        # Server\r
        redis_version:7.0.15\r
        redis_mode:standalone\r
        run_id:5f0c4f2a4b6d0b6f5c0e2b1a9d8c7e6f5a4b3c2d\r
        tcp_port:6379\r
        uptime_in_seconds:86400\r
        executable:/usr/bin/redis-server:x\r
        \r
        # Memory\r
        maxmemory_policy:allkeys-lru\r
        # Replication\r
        role:master\r
        connected_slaves:2\r

        """

    private static func handshake(_ url: String = "redis://h") throws -> Handshake {
        let endpoint = try NodeEndpoint(url)
        return Handshake(credentials: endpoint.credentials, database: endpoint.database, clientName: "test")
    }

    /// The replies of a healthy server, for a URL without a password and a database.
    private static let good: [RESPValue] =
        [.status("OK"), .bulk(info), .error("ERR This instance has cluster support disabled")] + LockScripts.all.map { .bulk($0.digest) }
        + [.null]

    /// Feeds `replies` to a new handshake, the nth at instant n, and returns the server's identity.
    private static func take(_ replies: [RESPValue], url: String = "redis://h") throws -> ServerIdentity? {
        var handshake = try handshake(url)
        var identity: ServerIdentity?
        for (index, reply) in replies.enumerated() {
            identity = try handshake.receive(reply, at: Instant(nanoseconds: Int64(index)))
            // The identity comes with the last reply, and not before.
            if index < good.count - 1 { try #require(identity == nil) }
        }
        return identity
    }

    private static func good(replacing index: Int, by reply: RESPValue) -> [RESPValue] {
        var replies = good
        replies[index] = reply
        return replies
    }

    @Test("AUTH and SELECT are sent only if the URL requires them")
    func commands() throws {
        func texts(_ url: String) throws -> [String] {
            try Self.handshake(url).commands.map { $0.joined(separator: " ") }
        }
        let always =
            ["CLIENT SETNAME test", "INFO", "CLUSTER NODES"] + LockScripts.all.map { "SCRIPT LOAD \($0.source)" } + ["GET redlock.admitted"]
        #expect(try texts("redis://h") == always)
        #expect(try texts("redis://h/0") == always)
        #expect(try texts("redis://h/3") == ["SELECT 3"] + always)
        #expect(try texts("redis://:p%20w@h/3") == ["AUTH p w", "SELECT 3"] + always)
        #expect(try texts("redis://me:p%20w@h") == ["AUTH me p w"] + always)
    }

    @Test("a subscription reads only the server's section of INFO, and a missing permission is still named")
    func subscription() throws {
        var handshake = Handshake(credentials: nil, database: 0, clientName: "test", kind: .listening(to: 7))
        #expect(handshake.commands.dropFirst() == [["INFO", "server"], ["SUBSCRIBE", "redlock.inbox:0000000000000007"]])
        let now = Instant(nanoseconds: 0)
        _ = try handshake.receive(.status("OK"), at: now)
        _ = try handshake.receive(.bulk("# Server\r\nrun_id:abc\r\nuptime_in_seconds:1\r\n"), at: now)

        var permitted = handshake
        #expect(try permitted.receive(.array([]), at: now)?.runID == "abc")
        let fault = #expect(throws: NodeFault.self) { try handshake.receive(.error("NOPERM no access to the channel"), at: now) }
        #expect(fault?.kind == .cannotSubscribe)
    }

    @Test("the last reply yields the server's identity, dated to the arrival of INFO")
    func identity() throws {
        let identity = try #require(try Self.take(Self.good))
        #expect(identity.runID == "5f0c4f2a4b6d0b6f5c0e2b1a9d8c7e6f5a4b3c2d")
        #expect(identity.uptimeSeconds == 86_400)
        #expect(identity.version == "7.0.15")
        #expect(identity.flavour == "redis")
        #expect(identity.mode == "standalone")
        #expect(identity.role == "master")
        #expect(identity.maxmemoryPolicy == "allkeys-lru")
        #expect(identity.replicas == 2)
        #expect(identity.readAt == Instant(nanoseconds: 1))
    }

    @Test(
        "a server is admitted if the marker names its process; an unreadable marker counts as none",
        arguments: [
            // This server reports no replication ID, so the second word is empty.
            (RESPValue.bulk("5f0c4f2a4b6d0b6f5c0e2b1a9d8c7e6f5a4b3c2d  172800000"), true),
            (.bulk("5f0c4f2a4b6d0b6f5c0e2b1a9d8c7e6f5a4b3c2e  172800000"), false),
            (.bulk(""), false), (.null, false), (.integer(1), false),
            (.error("NOPERM this user has no permissions to access one of the keys used as arguments"), false),
            (.error("WRONGTYPE Operation against a key holding the wrong kind of value"), false),
        ])
    func admission(reply: RESPValue, isAdmitted: Bool) throws {
        let identity = try #require(try Self.take(Self.good(replacing: Self.good.count - 1, by: reply)))
        #expect(identity.isAdmitted == isAdmitted)
    }

    @Test("a Sentinel, which has no scripts, is refused as a Sentinel")
    func sentinel() throws {
        var replies = Self.good(replacing: 1, by: .bulk(Self.info.replacing("redis_mode:standalone", with: "redis_mode:sentinel")))
        replies[3] = .error("ERR unknown command 'SCRIPT'")
        #expect(throws: NodeFault.self) { try Self.take(replies) }
        do { _ = try Self.take(replies) } catch let fault as NodeFault {
            #expect(fault.kind == .unfit && fault.detail.contains("Sentinel"), "\(fault)")
        }
    }

    @Test("Valkey is recognized by its own version and mode")
    func valkey() throws {
        let info = "redis_version:7.2.4\nserver_name:valkey\nvalkey_version:8.1.0\nserver_mode:cluster\nrun_id:a\nuptime_in_seconds:0\n"
        let identity = try #require(try Self.take(Self.good(replacing: 1, by: .bulk(info))))
        #expect(identity.version == "8.1.0")
        #expect(identity.flavour == "valkey")
        #expect(identity.mode == "cluster")
    }

    @Test(
        "a Cluster node's slots are counted without those that migrate, and are unknown if it does not list them",
        arguments: [
            (RESPValue.bulk("a 127.0.0.1:1@2 myself,master - 0 0 1 connected 0-16383\n"), 16_384),
            (.bulk("b h:1@2 master - 0 0 1 connected 0-99\r\na h:2@3,name myself,master - 0 0 1 connected 100 200-16383\r\n"), 16_185),
            (.bulk("a :1@2 myself,master - 0 0 1 connected 0-16383 [93->-b] [94-<-b]"), 16_383),
            (.bulk("a :1@2 myself,master - 0 0 0 connected\n"), 0),
            (.bulk("a :1@2 notmyself,master - 0 0 0 connected 0-16383\n"), 0),
            (.bulk("a :1@2 myself,master - 0 0 0 connected 5-3 99999 -1 x-y - 0-1-2 0-9223372036854775807"), 0), (.bulk(""), 0),
            (.bulk("a :1@2 myself - 0 0 0 connected [1->-b]"), 0),
            (.error("NOPERM this user has no permissions to run the 'cluster|nodes' command"), nil), (.integer(16_384), nil), (.null, nil),
        ] as [(RESPValue, Int?)])
    func slots(reply: RESPValue, served: Int?) throws {
        var replies = Self.good(replacing: 2, by: reply)
        #expect(try #require(try Self.take(replies)).servedSlots == nil, "a standalone server has no slots")
        replies[1] = .bulk("redis_version:7.0.15\nredis_mode:cluster\nrun_id:a\nuptime_in_seconds:0\n")
        #expect(try #require(try Self.take(replies)).servedSlots == served)
    }

    @Test(
        "INFO that does not say which process answers is refused",
        arguments: [
            RESPValue.bulk(""), .bulk("redis_version:7\r\nuptime_in_seconds:5\r\n"), .bulk("run_id:a\r\n"),
            .bulk("run_id:a\r\nuptime_in_seconds:soon\r\n"), .bulk("#run_id:a\r\nuptime_in_seconds:1\r\n"), .bulk([0xFF, 0xFE]), .null,
            .integer(1),
            .array([]), .status("OK"),
        ])
    func infoWithoutIdentity(reply: RESPValue) {
        let fault = #expect(throws: NodeFault.self) { try Self.take(Self.good(replacing: 1, by: reply)) }
        #expect(fault?.kind == .protocolViolation)
        #expect(fault?.detail.hasPrefix("has no run_id and uptime in INFO, so it is not Redis or Valkey, or a proxy") == true)
    }

    struct Failure: Sendable, CustomTestStringConvertible {
        let url: String
        let step: Int
        let error: String
        let kind: NodeFault.Kind
        let detail: String
        var testDescription: String { "\(url), reply \(step): \(error)" }
    }

    private static let failures = [
        Failure(
            url: "redis://:pw@h", step: 0, error: "WRONGPASS invalid username-password pair or user is disabled.", kind: .denied,
            detail: "does not accept this user and password (WRONGPASS invalid username-password pair or user is disabled.)"),
        Failure(
            url: "redis://:pw@h", step: 0, error: "ERR AUTH <password> called without any password configured for the default user.",
            kind: .denied,
            detail:
                "does not accept this user and password "
                + "(ERR AUTH <password> called without any password configured for the default user.)"
                + "; it has no password, so remove the credentials before the URL's @ or REDLOCK_PASSWORD"),
        Failure(
            url: "redis://h/9", step: 0, error: "ERR DB index is out of range", kind: .denied,
            detail: "has no database 9 (ERR DB index is out of range)"),
        Failure(
            url: "redis://h/9", step: 0, error: "NOPERM No permissions to access database", kind: .denied,
            detail: "does not let this user access database 9 (NOPERM No permissions to access database); add 9 to the user's list db=…"),
        Failure(
            url: "redis://h/9", step: 0, error: "NOPERM User u has no permissions to run the 'select' command", kind: .denied,
            detail:
                "does not let this user select database 9 (NOPERM User u has no permissions to run the 'select' command); "
                + "grant the user +select"),
        Failure(
            url: "redis://h/9", step: 0, error: "NOAUTH Authentication required.", kind: .denied,
            detail: "requires a password (NOAUTH Authentication required.); add it to the URL: redis://:PASSWORD@host"),
        Failure(
            url: "redis://h", step: 1, error: "NOAUTH Authentication required.", kind: .denied,
            detail: "requires a password (NOAUTH Authentication required.); add it to the URL: redis://:PASSWORD@host"),
        Failure(
            url: "redis://h", step: 1, error: "LOADING Redis is loading the dataset in memory", kind: .notServing,
            detail: "is still loading its data (LOADING Redis is loading the dataset in memory); it votes when that is done"),
        Failure(
            url: "redis://h", step: 1, error: "NOPERM this user has no permissions to run the 'info' command", kind: .denied,
            detail: "does not respond to INFO (NOPERM this user has no permissions to run the 'info' command); grant the user +info"),
        Failure(
            url: "redis://h", step: 4, error: "NOPERM this user has no permissions to run the 'script|load' command", kind: .denied,
            detail:
                "does not let this user run scripts (NOPERM this user has no permissions to run the 'script|load' command); "
                + "grant the user +@scripting"),
        Failure(
            url: "redis://h", step: 4, error: "ERR unknown command 'SCRIPT', with args beginning with: 'LOAD' 'secret'", kind: .denied,
            detail:
                "knows no scripts (ERR unknown command 'SCRIPT'); "
                + "remove the rename-command for SCRIPT, EVAL and EVALSHA in its configuration"),
        // No ACL permission cures these.
        Failure(
            url: "redis://h", step: 1, error: "BUSY Redis is busy running a script.", kind: .notServing,
            detail: "is busy running a script (BUSY Redis is busy running a script.)"),
        Failure(
            url: "redis://h", step: 1, error: "OOM command not allowed", kind: .notServing,
            detail: "is out of memory (OOM command not allowed); raise maxmemory"),
        Failure(
            url: "redis://h", step: 0, error: "DENIED Redis is running in protected mode", kind: .denied,
            detail:
                "is in protected mode (DENIED Redis is running in protected mode); "
                + "unless that locks other programs out, give its default user a password (requirepass)"
        ),
        Failure(
            url: "redis://h", step: 0, error: "ERR max number of clients reached", kind: .notServing,
            detail: "has reached its limit of clients (ERR max number of clients reached); raise maxclients"),
    ]

    @Test("a refusal says which step it was and what to do", arguments: failures)
    func refusals(failure: Failure) throws {
        let extra = failure.url == "redis://h" ? 0 : 1
        var replies = [RESPValue](repeating: .status("OK"), count: extra) + Self.good
        replies[failure.step] = .error(failure.error)
        let fault = #expect(throws: NodeFault.self) { try Self.take(replies, url: failure.url) }
        #expect(fault == NodeFault(failure.kind, failure.detail))
    }

    @Test("without scripts, the server must know SET with IFEQ, and no script is loaded")
    func withoutScripts() throws {
        func answer(_ reply: RESPValue) throws -> ServerIdentity? {
            var handshake = Handshake(
                credentials: nil, database: 0, clientName: "test", kind: .withoutScripts(prefix: "locks:"))
            let texts = handshake.commands.map { $0.joined(separator: " ") }
            #expect(texts[3...] == ["SET locks:redlock.probe probe IFEQ probe PXAT 1", "GET redlock.admitted"])
            var identity: ServerIdentity?
            for reply in Self.good[..<3] + [reply, .null] { identity = try handshake.receive(reply, at: Instant(nanoseconds: 0)) }
            return identity
        }
        #expect(try answer(.null) != nil)
        let old = #expect(throws: NodeFault.self) { try answer(.error("ERR syntax error")) }
        #expect(old?.kind == .unfit && old?.detail.contains("use Valkey 8.1 or Redis 8.4, or later") == true)
        let denied = #expect(throws: NodeFault.self) { try answer(.error("NOPERM this user has no permissions to run the 'set' command")) }
        #expect(denied?.kind == .denied)
    }

    @Test(
        "only a client that can turn scripts off is advised to",
        arguments: [(Handshake.Kind.full, "+@scripting, or turn scripts off in all clients"), (.alwaysWithScripts, "+@scripting")])
    func deniedScripts(kind: Handshake.Kind, remedy: String) throws {
        var handshake = Handshake(credentials: nil, database: 0, clientName: "test", kind: kind)
        let replies = Self.good(replacing: 1, by: .bulk(Self.info.replacing("7.0.15", with: "8.8.0")))
        for reply in replies[..<3] { _ = try handshake.receive(reply, at: Instant(nanoseconds: 0)) }
        let fault = #expect(throws: NodeFault.self) { try handshake.receive(.error("NOPERM no"), at: Instant(nanoseconds: 0)) }
        #expect(fault?.detail.hasSuffix("grant the user \(remedy)") == true)
    }

    @Test("the password is in no fault, though the server repeats it")
    func passwordIsNotShown() throws {
        let reply = RESPValue.error("ERR unknown command 'AUTH', with args beginning with: 'pw-secret' ")
        let fault = #expect(throws: NodeFault.self) { try Self.take([reply], url: "redis://:pw-secret@h") }
        #expect(fault?.detail == "does not accept this user and password (ERR unknown command 'AUTH')")
    }

    @Test("the handshake succeeds without the permission for CLIENT SETNAME")
    func nameIsOptional() throws {
        let reply = RESPValue.error("NOPERM this user has no permissions to run the 'client|setname' command")
        #expect(try Self.take(Self.good(replacing: 0, by: reply)) != nil)
    }

    @Test("a script known by another digest is refused, and so is anything but a digest", arguments: 3..<3 + LockScripts.all.count)
    func wrongDigest(step: Int) {
        let script = LockScripts.all[step - 3]
        for reply in [
            RESPValue.bulk(String(repeating: "0", count: 40)), .bulk(script.digest.uppercased()), .status("OK"), .null, .integer(1),
        ] {
            let fault = #expect(throws: NodeFault.self) { try Self.take(Self.good(replacing: step, by: reply)) }
            #expect(fault == NodeFault(.protocolViolation, "names the \(script.name) script by a digest that is not its SHA-1"))
        }
    }

    @Test("a surplus reply is a protocol violation")
    func surplus() {
        let fault = #expect(throws: NodeFault.self) { try Self.take(Self.good + [.status("OK")]) }
        #expect(fault?.detail == "sent a reply to nothing")
    }

    @Test("INFO is read line by line up to the first colon")
    func serverInfo() {
        let info = ServerInfo("# Server\r\na:1\r\nb:x:y\r\nempty:\r\nno colon\r\n#c:2\n\nd:3")
        #expect(["a", "b", "empty", "no colon", "c", "#c", "d"].map { info[$0] } == ["1", "x:y", "", nil, nil, nil, "3"])
    }
}
