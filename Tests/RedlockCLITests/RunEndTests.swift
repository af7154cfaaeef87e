import Foundation
import RedisServers
import TestSupport
import Testing

extension EndToEnd {
    /// The lock must be held until the command's whole process group has exited, however the command ends.
    @Suite("redlock run at the end of its command", .takesTurns, .timeLimit(.minutes(3)))
    struct RunEndTests {
        /// A shell that dies at once on SIGTERM, with a foreground child that runs `script`.
        private static func foreground(_ script: String) -> String {
            "sh -c '\(script)' \"$0\"; true"
        }

        @Test("a lost lock terminates the command and its children, even if redlock's output is blocked")
        func unreadOutput() async throws {
            let log = EventLog()
            let full = FullPipe()
            defer { log.remove() }
            try await withRedisFleet(3) { fleet in
                var program = Program(trusting: fleet.urls)
                program.variables.merge(["BODY": Holder.started("sleep 60 & sleep 60"), "LOG": log.path]) { $1 }
                let run = "exec \(Program.path) run x --ttl 2s -- sh -c \"$BODY\" \"$LOG\" >\(full.path) 2>&1"
                let holder = try program.start(["-c", run], "/bin/sh")
                try await log.wait(for: "started")
                let group = try log.group
                defer { kill(-group, SIGKILL) }
                await fleet[0].kill()
                await fleet[1].kill()
                do {
                    try await eventually("the end of the command") { try !ProcessTable.hasGroup(group) }
                } catch {
                    holder.signal(SIGKILL)
                    throw error
                }
                #expect(await holder.end.status == 70)
            }
        }

        @Test("the lock is held while the child of a dead shell cleans up", arguments: [SIGTERM, SIGKILL])
        func programInForeground(number: Int32) async throws {
            let tidying = """
                trap "sleep 0.5; echo tidied >>\\"$0\\"; exit" TERM; echo "pid $PPID" >>"$0"; echo started >>"$0"
                while :; do sleep 0.01; done
                """
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                let holder = try await Holder(program, script: Self.foreground(tidying))
                defer { holder.remove() }
                let waiter = try holder.next(program)
                // SIGKILL hits only the shell, as the OOM killer would.
                if number == SIGKILL { kill(holder.group, number) } else { holder.process.signal(number) }
                #expect(await holder.process.end.status == 128 + number)
                #expect(await waiter.end.status == 0)
                #expect(holder.log.lines.suffix(2) == ["tidied", "second"], "\(holder.log.lines)")
            }
        }

        @Test("a child that ignores the signal is killed before the lock is released")
        func stubborn() async throws {
            let working = """
                trap "" TERM; echo "pid $PPID" >>"$0"; echo started >>"$0"; while :; do echo work >>"$0"; sleep 0.01; done
                """
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                let holder = try await Holder(program, "--grace", "300ms", script: Self.foreground(working))
                defer { holder.remove() }
                let waiter = try holder.next(program)
                holder.process.signal(SIGTERM)
                #expect(await holder.process.end.status == 128 + SIGTERM)
                #expect(await waiter.end.status == 0)
                #expect(holder.log.lines.last == "second", "it worked beside the next holder")
                #expect(try holder.isGone)
            }
        }

        @Test(
            "if redlock is killed or crashes, its command is terminated before the lock becomes free",
            arguments: [("term", SIGKILL), ("kill", SIGILL)])
        func killedRedlock(onLost: String, number: Int32) async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                let holder = try await Holder(program, "--ttl", "2s", "--on-lost", onLost, script: Holder.stubborn)
                defer { holder.remove() }
                let waiter = try holder.next(program)
                holder.process.signal(number)
                #expect(await waiter.end.status == 0)
                let lines = holder.log.lines
                #expect(lines.last == "second" && lines.contains("TERM") == (onLost == "term"), "\(lines.suffix(5))")
                #expect(try holder.isGone)
            }
        }

        @Test(
            "a redlock that is killed as its command starts leaves no command without the lock",
            .enabled(if: Preload.isPossible, "needs Linux and a C compiler"))
        func killedAtStart() async throws {
            let log = EventLog()
            defer { log.remove() }
            try await Preload.with("killed-start") { library in
                try await withRedisServer { server in
                    var program = Program(trusting: [server.url])
                    program.variables["LD_PRELOAD"] = library
                    let killed = try await program("run", "x", "--", "sh", "-c", Holder.started("sleep 1"), log.path)
                    #expect(killed.status == 128 + SIGKILL && log.lines.isEmpty, "nobody could end \(log.lines)")
                }
            }
        }

        @Test("a command that somebody stopped does not keep the lock forever")
        func stopped() async throws {
            try await withRedisFleet(3) { fleet in
                let program = Program(trusting: fleet.urls)
                // A shell that is stopped while it forks is not reported as stopped, so use exec.
                let holder = try await Holder(program, "--ttl", "2s", script: Holder.started("exec sleep 60"))
                defer { holder.remove() }
                kill(-holder.group, SIGSTOP)
                #expect(try await program("run", "x", "--wait", "20s", "--", "true").status == 0)
                #expect(try holder.isGone, "somebody could let it go on without the lock")
                let end = await holder.process.end
                #expect(end.status == 70 && end.errors.contains("the command was stopped for 2s"), "\(end)")
            }
        }

        /// `script` starts a command as `ssh -t`, `xterm -e` and `tmux new-session` do: on a terminal, but without a
        /// job-control shell.
        @Test(
            "Ctrl-Z does not suspend the command without a job-control shell",
            .enabled(if: Machine.hasTerminals && Machine.hasProc, "needs script(1) of util-linux, and /proc"), arguments: ["", " | cat"])
        func terminalWithoutShell(pipeline: String) async throws {
            let log = EventLog()
            let keyboard = EventLog()
            defer {
                log.remove()
                keyboard.remove()
            }
            mkfifo(keyboard.path, 0o600)
            let keys = FileHandle(fileDescriptor: open(keyboard.path, O_RDWR), closeOnDealloc: true)
            try await withRedisFleet(3) { fleet in
                var program = Program(trusting: fleet.urls)
                program.variables.merge(["BODY": Holder.started("exec sleep 60"), "LOG": log.path, "SHELL": "/bin/sh"]) { $1 }
                let run = "\(Program.path) run x -- sh -c \\\"\\$BODY\\\" \\\"\\$LOG\\\"\(pipeline)"
                let terminal = try program.start(["-c", "exec script -qfec \"\(run)\" /dev/null <\(keyboard.path)"], "/bin/sh")
                try await log.wait(for: "started")
                let group = try log.group
                defer {
                    kill(-group, SIGKILL)
                    terminal.signal(SIGKILL)
                }
                for _ in 0..<2 {
                    // Ctrl-Z
                    try keys.write(contentsOf: [0x1A])
                    try await Task.sleep(for: .milliseconds(500))
                    #expect(try !String(contentsOfFile: "/proc/\(group)/stat", encoding: .utf8).contains(") T "), "it is stopped")
                }
                // Ctrl-C
                try keys.write(contentsOf: [0x03])
                _ = await terminal.end
                #expect(try !ProcessTable.hasGroup(group))
                #expect(try await fleet[0].cli("EXISTS", "x") == "0")
            }
        }
    }
}
