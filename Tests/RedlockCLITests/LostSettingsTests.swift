import Foundation
import RedisServers
import TestSupport
import Testing

@testable import RedlockCLI

@Suite("Settings that an outer run has removed", .takesTurns, .timeLimit(.minutes(3)))
struct LostSettingsTests {
    /// What an inner command has been given, and what its warning must name.
    struct Case: Sendable {
        let removed: String
        var defaultFile = "{}"
        var variables: [String: String] = [:]
        /// The file of `--config`.
        var file: String? = "nodes: [redis://a]"
        let lost: String?
    }

    private static let nodes = ["REDLOCK_NODES": "redis://a"]
    private static let cases: [Case] = [
        Case(removed: "REDLOCK_PREFIX REDLOCK_MAX_TTL REDLOCK_NODES", lost: "REDLOCK_PREFIX, REDLOCK_MAX_TTL"),
        Case(removed: "REDLOCK_DRIFT REDLOCK_QUARANTINE", lost: "REDLOCK_DRIFT, REDLOCK_QUARANTINE"),
        Case(removed: "REDLOCK_TIMEOUT REDLOCK_WAITING REDLOCK_HOLDER_NAME REDLOCK_LANES REDLOCK_FENCING OTHER", lost: nil),
        Case(removed: "REDLOCK_PREFIX", file: "nodes: [redis://a]\nprefix: own", lost: nil),
        Case(removed: "REDLOCK_PREFIX", variables: ["REDLOCK_PREFIX": "again"], lost: nil),
        Case(removed: "REDLOCK_PREFIX", variables: ["REDLOCK_PREFIX": ""], lost: nil),
        // A variable would have overridden the default file.
        Case(removed: "REDLOCK_PREFIX", defaultFile: "nodes: [redis://a]\nprefix: own", file: nil, lost: "REDLOCK_PREFIX"),
        Case(removed: "REDLOCK_NODES", defaultFile: "nodes: [redis://a]", file: nil, lost: "REDLOCK_NODES"),
        Case(removed: "REDLOCK_PASSWORD", defaultFile: "nodes: [redis://a]\npassword-env: SECRET", file: nil, lost: "REDLOCK_PASSWORD"),
        Case(removed: "REDLOCK_CONFIG:nodes REDLOCK_CONFIG:scripts", variables: nodes, file: nil, lost: "REDLOCK_CONFIG (scripts)"),
        Case(removed: "REDLOCK_PREFIX:set", lost: "REDLOCK_PREFIX"),
        Case(removed: "REDLOCK_PREFIX:set", defaultFile: "nodes: [redis://a]\nprefix: own", file: nil, lost: nil),
        Case(removed: "REDLOCK_CONFIG:nodes", variables: nodes, file: nil, lost: nil),
        Case(removed: "REDLOCK_CONFIG:scripts", lost: nil),
        Case(removed: "REDLOCK_FAILOVER", lost: "REDLOCK_FAILOVER"),
        Case(removed: "REDLOCK_FAILOVER", file: "nodes: ['redis://a?failover=5s', 'redis+sentinel://b,c,d/m']", lost: nil),
        Case(removed: "REDLOCK_PASSWORD REDLOCK_SENTINEL_PASSWORD REDLOCK_TLS_CA", lost: "REDLOCK_PASSWORD"),
        Case(removed: "REDLOCK_USER REDLOCK_PASSWORD", file: "nodes: [redis://a]\npassword-env: SECRET", lost: nil),
        Case(removed: "REDLOCK_USER REDLOCK_PASSWORD", variables: ["REDLOCK_PASSWORD": "again"], lost: "REDLOCK_USER"),
        Case(removed: "REDLOCK_PASSWORD", file: "nodes: ['redis://:own@a']", lost: nil),
        Case(removed: "REDLOCK_PASSWORD", file: "nodes: ['redis://:own@a', 'redis://b']", lost: "REDLOCK_PASSWORD"),
        Case(removed: "REDLOCK_SENTINEL_PASSWORD", file: "nodes: ['redis+sentinel://:own@a,b,c/m']", lost: "REDLOCK_SENTINEL_PASSWORD"),
        Case(removed: "REDLOCK_SENTINEL_PASSWORD", file: "nodes: ['redis+cluster://a,b,c']", lost: nil),
        Case(removed: "REDLOCK_TLS_CA REDLOCK_TLS_SERVER_NAME", file: "nodes: [rediss://a]\ntls: {server-name: b}", lost: "REDLOCK_TLS_CA"),
    ]

    @Test(arguments: cases)
    func `the warning names exactly what would have taken effect`(given: Case) throws {
        let environment = given.variables.merging([RemovedVariables.variable: given.removed, "SECRET": "s3cret"]) { $1 }
        var settings = Settings()
        try ConfigurationReader(path: "below", environment: environment).read(given.defaultFile, into: &settings)
        try settings.read(environment: environment)
        if let file = given.file { try ConfigurationReader(path: "above", environment: environment).read(file, into: &settings) }
        let warning = LostSettings.warning(about: RemovedVariables(in: environment), in: settings, replacesFile: given.file != nil)
        #expect(warning == given.lost.map { "warning: this command runs without \($0), \(LostSettings.explanation)" })
    }

    /// Runs a test with one server. Its scripts find the command in `$R`, the server's URL in `$URL`, and a folder for files in `$D`.
    private func withScripts(_ body: (Program) async throws -> Void) async throws {
        try await withVotingFleet(1) { _, urls in
            try await withTemporaryFolder { folder in
                try await body(Program(nodes: urls, variables: ["R": Program.path, "URL": urls[0], "D": folder.path]))
            }
        }
    }

    @Test func `an inner run refuses to use a default, through any number of runs`() async throws {
        try await withScripts { program in
            let refusal = "redlock: an outer `redlock run` has set prefix, and this run would use the default; add --pass-nodes"
            let choice = refusal.replacing("add --pass-nodes", with: "set REDLOCK_PREFIX here")
            let outer = "REDLOCK_PREFIX=shop: $R run a -q"
            let inner = "$R run c -q --node $URL -- true"
            let scripts = [
                ("\(outer) -- \(inner)", refusal),
                ("$R run a -q --prefix shop: -- \(inner)", choice),
                ("$R run a -q --prefix shop: --pass-nodes -- \(inner)", choice),
                ("\(outer) --prefix '' -- \(inner)", refusal),
                (#"echo 'prefix: shop' >"$D/file"; $R run a -q --config "$D/file" -- \#(inner)"#, choice),
                ("$R run a -q --max-ttl 9s -- \(inner)", choice.replacing("prefix", with: "max-ttl").replacing("PREFIX", with: "MAX_TTL")),
                ("$R run a -q --max-ttl 60s -- \(inner)", ""),
                ("\(outer) --pass-nodes -- \(inner)", ""),
                ("\(outer) -- \(inner.replacing("-q", with: "-q --prefix shop:"))", ""),
                ("\(outer) -- env REDLOCK_PREFIX= \(inner)", ""),
                ("\(outer) -- $R run b -q --node $URL --prefix shop: -- \(inner)", refusal),
                ("\(outer) -- $R run b -q --node $URL --prefix shop: --pass-nodes -- $R run c -q -- true", ""),
                ("\(outer) -- $R run b -q --node $URL --prefix shop: --pass-nodes -- \(inner)", refusal),
                ("\(outer) --pass-nodes -- $R run b -q -- \(inner)", refusal),
                ("\(outer) -- env REDLOCK_PREFIX=shop: $R run b -q --node $URL --pass-nodes -- \(inner)", ""),
                ("REDLOCK_PREFIX= $R run a -q -- \(inner)", ""),
            ]
            for (script, errors) in scripts {
                let result = try await program.shell(script)
                let isRight = errors.isEmpty ? result.status == 0 && result.errors.isEmpty : result.status == 64
                #expect(isRight && result.errors.hasPrefix(errors), "\(script): \(result)")
            }
            let list = try await program.shell("\(outer) -- $R list --node $URL")
            let warning = "redlock: warning: this command runs without REDLOCK_PREFIX, \(LostSettings.explanation)\n"
            #expect(list.status == 0 && list.errors == warning, "\(list)")
        }
    }

    /// The inner run finds the lock held only if it has the same server and prefix. It starts in another folder.
    @Test func `--pass-nodes passes on the settings from every source`() async throws {
        try await withScripts { program in
            let files = #"cd "$D"; printf 'nodes: ["%s"]\nprefix: filed' $URL >file; echo "nodes: ['$URL']" >other"#
            let wrong = "REDLOCK_NODES=\(LoopbackServer.refusing) REDLOCK_PREFIX=wrong"
            let outers = [
                "\(wrong) $R run x --node $URL --prefix 'a #b'", "\(wrong) $R run x --config file", "REDLOCK_CONFIG=file $R run x",
                "$R run x --config file --prefix ''", "cat file | \(wrong) $R run x --config /dev/stdin",
                #"$R run x --prefix "'\$SYS:'""#,
            ]
            for outer in outers {
                let result = try await program.shell("\(files); \(outer) --pass-nodes -- sh -c 'cd /; $R run x -nq -E 7 -- true'")
                #expect(result.status == 7, "\(outer): \(result)")
            }
            for inner in ["$R run y -q --config other", "env REDLOCK_CONFIG=other $R run y -q"] {
                let replacing = try await program.shell("cd $D; $R run x --config file --pass-nodes -- \(inner) -- true")
                #expect(replacing.status == 64 && replacing.errors.contains("default; set REDLOCK_PREFIX here"), "\(replacing)")
            }
        }
    }

    @Test func `the login of the outer run's file wins over a variable in the inner run too`() throws {
        let environment = ["REDLOCK_USER": "stale", "REDLOCK_PASSWORD": "stale", "SECRET": "s3cret"]
        var settings = Settings()
        try settings.read(environment: environment)
        let file = ConfigurationReader(path: #filePath, environment: environment)
        settings.file = file
        try file.read("nodes: [redis://a]\npassword-env: SECRET", into: &settings)
        let changes = try PassedSettings(settings: settings, environment: environment).optionsAsVariables()
        #expect(changes["REDLOCK_USER"] == .some(nil) && changes["REDLOCK_PASSWORD"] == "s3cret")
    }

    @Test(arguments: [
        ("PREFIX", "shop:   # as in the service", true), ("PREFIX", #""shop:" #"old""#, true), ("PREFIX", "# none", true),
        ("USER", "locks # ours", true), ("NODES", "redis://a #redis://:s3cret@b", true), ("CONFIG", "/etc/file # ours", true),
        ("PREFIX", "shop#1:", false), ("PREFIX", "'shop #1:'", false), ("PASSWORD", "a # b", false), ("HOLDER_NAME", "worker #3", false),
    ])
    func `a comment in a variable is an error`(name: String, value: String, isRefused: Bool) {
        var settings = Settings()
        var message: String?
        do { try settings.read(environment: ["REDLOCK_\(name)": value]) } catch { message = "\(error)" }
        #expect(message == (isRefused ? "REDLOCK_\(name) has a comment in its value; move the comment to a line of its own" : nil))
    }

    @Test(arguments: [
        ("${APP_ENV}:", true), ("shop:$ENV:", true), ("$(env):", true), ("{{ .Values.env }}:", true), (#""${env:-dev}:""#, true),
        ("{app}:", false), ("{a}{b}:", false), ("Shop$Locks:", false), ("$locks:", false), ("us$:", false), ("'${APP_ENV}:'", false),
    ])
    func `a placeholder in a prefix is an error`(prefix: String, isRefused: Bool) {
        var settings = Settings()
        let file = "prefix: |-\n  \(prefix)\nnodes: ['redis://:pa$SWORD@a']"
        #expect(((try? ConfigurationReader(path: "file", environment: [:]).read(file, into: &settings)) == nil) == isRefused)
        #expect(((try? settings.read(environment: ["REDLOCK_PREFIX": prefix, "REDLOCK_PASSWORD": "${X}"])) == nil) == isRefused)
    }

    @Test func `the command learns the names of variables and keys, and no value`() async throws {
        try await withScripts { program in
            let file = #"printf 'prefix: shop\nlanes: 2\nsentinel: {password-env: SECRET}' >"$D/file""#
            let outer = #"SECRET=s3cret REDLOCK_CONFIG="$D/file" $R run a -q --"#
            let names = try await program.shell("\(file); \(outer) printenv _REDLOCK_REMOVED")
            let expected = "REDLOCK_CONFIG:prefix REDLOCK_CONFIG:sentinel.password REDLOCK_NODES REDLOCK_PREFIX:passed SECRET\n"
            #expect(names.output == expected, "\(names)")
            let lostFile = try await program.shell("\(outer) $R run b -q --node $URL -- true")
            #expect(lostFile.status == 64 && lostFile.errors.contains("has set prefix"), "\(lostFile)")
            let lostPassword = try await program.shell(#"\#(outer) $R run b -q --node $URL --config "$D/file" -- true"#)
            #expect(lostPassword.status == 64, "\(lostPassword)")
            #expect(lostPassword.errors.hasSuffix("password-env names SECRET, \(LostSettings.explanation)\n"), "\(lostPassword)")
        }
    }
}
