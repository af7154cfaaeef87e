import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    @Suite("redlock run when things go wrong", .takesTurns, .timeLimit(.minutes(3)))
    struct RunLossTests {
        @Test("a lost lock ends the command before anybody else can have the lock")
        func loss() async throws {
            try await withRedisFleet { fleet in
                let program = Program(trusting: fleet.urls)
                let holder = try await Holder(program, "--ttl", "2s", "--grace", "300ms", script: Holder.stubborn)
                defer { holder.remove() }
                let waiter = try holder.next(program)
                for index in 0..<3 { fleet[index].pause() }
                try await holder.log.wait(for: "TERM")
                for index in 0..<3 { fleet[index].resume() }

                let end = await holder.process.end
                #expect(end.status == 70)
                #expect(
                    end.errors.contains(/is lost: the lease was not renewed, because .* not respond/) && end.errors.contains("SIGTERM"),
                    "\(end.errors)")
                #expect(await waiter.end.status == 0)

                let lines = holder.log.lines
                let term = try #require(lines.firstIndex(of: "TERM"))
                let second = try #require(lines.firstIndex(of: "second"))
                #expect(lines[term...].contains("work"), "it was given its grace")
                #expect(!lines[second...].contains("work"), "it worked beside the next holder")
                #expect(try holder.isGone, "something of the command is left")
            }
        }

        @Test("with --on-lost kill, the process group gets only SIGKILL, before another client can acquire the lock")
        func killed() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                let holder = try await Holder(program, "--ttl", "1s", "--on-lost", "kill", script: Holder.stubborn)
                defer { holder.remove() }
                let waiter = try holder.next(program)
                for index in 0..<2 { fleet[index].pause() }
                while try !holder.isGone { try await Task.sleep(for: .milliseconds(10)) }
                for index in 0..<2 { fleet[index].resume() }

                let end = await holder.process.end
                #expect(end.status == 70 && end.errors.contains("is lost") && end.errors.contains("the command is killed"), "\(end)")
                #expect(await waiter.end.status == 0)
                let lines = holder.log.lines
                let second = try #require(lines.firstIndex(of: "second"))
                #expect(!lines.contains("TERM") && !lines[second...].contains("work"), "\(lines)")
            }
        }

        @Test("with --on-lost ignore, the command continues, and the loss shows in a message and in the exit status")
        func ignored() async throws {
            let log = EventLog()
            let errors = EventLog()
            defer {
                log.remove()
                errors.remove()
            }
            try await withRedisFleet(3) { fleet in
                // The last sleep outlasts the validity, which ends a tenth of the ttl after the loss is reported.
                let body =
                    "trap 'echo TERM >>\"$0\"' TERM; echo started >>\"$0\"; until grep -q go \"$0\"; do sleep 0.01; done; sleep 0.5; exit 3"
                var program = Program(trusting: fleet.urls)
                program.variables.merge(["BODY": body, "LOG": log.path, "ERRORS": errors.path]) { $1 }
                let holder = try program.start(
                    [
                        "-c",
                        "exec \(Program.path) run x --ttl 1s --on-lost ignore -- sh -c \"$BODY\" \"$LOG\" 2>>\"$ERRORS\"",
                    ], "/bin/sh")
                try await log.wait(for: "started")
                await fleet[0].kill()
                await fleet[1].kill()
                while !errors.lines.contains(where: { $0.contains("is lost") }) { try await Task.sleep(for: .milliseconds(10)) }
                log.append("go")
                #expect(await holder.end.status == 70)
                #expect(log.lines == ["started", "go"], "it was left alone")
                let messages = errors.lines.filter { !$0.contains("the quarantine is off") }
                #expect(messages.count == 2 && messages.last?.contains("expired before the command ended") == true, "\(messages)")

                // A command that ends while the lock is still valid keeps its own status, even if most nodes are down.
                let quick = try await Program(trusting: [fleet.urls[2]])(
                    "run", "x", "--on-lost", "ignore", "--", "sh", "-c", "exit 3")
                #expect(quick.status == 3, "\(quick)")
            }
        }

        @Test("signals are forwarded to the command, which may handle them")
        func forwards() async throws {
            let log = EventLog()
            defer { log.remove() }
            try await withRedisFleet(1) { fleet in
                let program = Program(trusting: fleet.urls)
                let signals = [SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGTERM]
                let traps = signals.map { "trap 'echo caught \($0) >>\"$0\"' \($0); " }.joined()
                let script = traps + "echo started >>\"$0\"; until grep -q 'caught \(SIGTERM)' \"$0\"; do sleep 0.01; done; exit 9"
                let caught = try program.start(["run", "x", "--", "sh", "-c", script, log.path])
                try await log.wait(for: "started")
                for number in signals {
                    caught.signal(number)
                    try await log.wait(for: "caught \(number)")
                }
                #expect(await caught.end.status == 9)

                let dying = try program.start(["run", "x", "--", "sh", "-c", "echo again >>\"$0\"; exec sleep 60", log.path])
                try await log.wait(for: "again")
                dying.signal(SIGINT)
                #expect(await dying.end.status == 128 + SIGINT)
                #expect(try await fleet[0].cli("EXISTS", "x") == "0")
            }
        }

        @Test("a loss that only the release shows replaces the command's status")
        func lossAtRelease() async throws {
            try await withRedisFleet(1) { fleet in
                let script = "trap 'exit 3' USR1; " + Holder.started("while :; do sleep 0.01; done")
                let holder = try await Holder(Program(trusting: fleet.urls), "--ttl", "60s", script: script)
                defer { holder.remove() }
                #expect(try await fleet[0].cli("FLUSHDB") == "OK")
                holder.process.signal(SIGUSR1)
                let end = await holder.process.end
                #expect(end.status == 70 && end.errors.contains("was gone before the command ended"), "\(end)")
            }
        }

        @Test("a signal cancels the wait for the lock, and leaves no key behind")
        func signalWhileWaiting() async throws {
            try await withRedisFleet(3) { fleet in
                // Another library holds a quorum, so the waiter's attempts can only take the third node.
                for index in 0..<2 { try await fleet[index].perform("SET", "x", "another-library", "PX", "60000") }
                let waiter = try Program(trusting: fleet.urls).start(["run", "x", "--wait", "60s", "--", "echo", "never"])
                try await eventually("a client in line") { try await fleet[0].cli("ZCARD", "redlock.line:x") == "1" }
                waiter.signal(SIGTERM)
                let end = await waiter.end
                #expect(end.status == 128 + SIGTERM)
                #expect(end.output.isEmpty && end.errors.isEmpty, "\(end.errors)")
                #expect(try await fleet[2].cli("EXISTS", "x") == "0")
            }
        }
    }
}
