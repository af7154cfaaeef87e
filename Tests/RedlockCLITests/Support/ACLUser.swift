import Foundation
import RedisServers
import TestSupport
import Testing

/// A user of Redis from a line of the manual, and the `redlock` command that logs in as that user.
struct ACLUser {
    /// The user's line in redis.conf.
    let line: String
    let program: Program

    /// The `ACL SETUSER` commands that `doctor` advises, as their words.
    func advice() async throws -> [[String]] {
        let report = try await program("doctor", "--json")
        return report.output.matches(of: /`(ACL SETUSER [^`]*)`/).map { String($0.1).components(separatedBy: " ") }
    }

    /// Grants what `doctor` asks for, and expects that it is then content, and that Redis starts with the longer line.
    func followDoctor(on servers: [RedisServer]) async throws {
        var rules: [String] = []
        // Redis checks a command's keys only once the command is allowed, so `doctor` may ask a second time.
        for _ in 0..<2 {
            for command in try await advice() {
                for server in servers { #expect(try await server.command(command) == "OK", "\(command)") }
                rules += command.dropFirst(3)
            }
        }
        let report = try await program("doctor")
        #expect(
            report.output.contains(/ok +rights +the users have/) && !report.output.contains(/(warning|error) +rights/), "\(line): \(report)"
        )
        try await withRedisServer(.init(extra: [([line] + rules).joined(separator: " ")])) { _ in }
    }

    /// Expects that the user can take a lock and a permit and leave a cooldown, and that the commands that read locks work.
    func expectAllCommandsToWork() async throws {
        let redlock = "'\(Program.path)'"
        let result = try await program.shell(
            """
            set -ex
            \(redlock) run orders --pass-nodes --wait 60s -- \(redlock) inspect orders | grep 'held by'
            \(redlock) run orders --pass-nodes --wait 60s -- \(redlock) list | grep 'orders  *held'
            \(redlock) run encoders --permits 3 --wait 60s -- true
            \(redlock) run report-$$ --wait 60s --at-least 1h -- true
            \(redlock) inspect report-$$ | grep -i cool
            \(redlock) jobs
            """)
        #expect(result.status == 0 && !"\(result)".contains("NOPERM"), "\(line): \(result)")
        // On a busy machine, the first frame can come before the nodes' answers.
        try await eventually("the lock in a frame of watch", within: .seconds(120)) {
            let watch = try await program("run", "orders", "--pass-nodes", "--", Program.path, "watch", "--json", "--count", "1")
            return watch.output.contains("orders")
        }
    }

    /// Expects that the user sees the locks of `client`, can change none, and is told nothing false.
    func expectToLookOnly(beside client: Program) async throws {
        let holder = try client.start(["run", "viewed", "--shared", "--name", "reader", "--wait", "60s", "--", "sleep", "600"])
        defer { holder.signal(SIGKILL) }
        try await eventually("the reader", within: .seconds(120), every: .milliseconds(200)) {
            try await program("inspect", "viewed").output.contains("shared by: 1 (reader)")
        }
        let forced = try await program("release", "viewed", "--force", "--yes")
        #expect(forced.status == 69 && forced.output.contains("did not release the lock"), "\(forced)")
        #expect(try await program("list").output.contains("shared by: 1 (reader)"))
        #expect(try await program("jobs").output.contains("report-"))
        try await eventually("the reader in watch", within: .seconds(120)) {
            try await program("watch", "--json", "--count", "1").output.contains("\"holder_name\":\"reader\"")
        }
        for (command, status) in [("status", 69), ("doctor", 2)] as [(String, Int32)] {
            let result = try await program(command)
            let text = result.output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
            #expect(result.status == status && text.contains("this user may not acquire locks"), "\(result)")
            #expect(!text.contains("ok writes") && !text.contains(/(vote|\d): no lock can be acquired/), "\(result)")
        }
        holder.signal(SIGTERM)
        #expect(await holder.end.status == 143, "the reader has kept its lock")
    }
}
