import CChild
@preconcurrency import Foundation

/// The command that runs under the lock: a child with a process group of its own, so that all it starts can be stopped with it.
struct ChildCommand: Sendable {
    let group: pid_t

    /// Starts a program with our standard input, output and error, and signals as they were when we were started.
    static func start(
        _ path: [UInt8], _ arguments: [[UInt8]], variables: [String: String?], guardedBy childGuard: CommandGuard?
    ) throws(CommandFailure) -> ChildCommand {
        InheritedState.atStart.hideLaterDescriptors()
        var (arguments, environment) = ([nil] + strings(arguments), strings(changed(by: variables)))
        defer { for string in arguments.dropFirst() + environment { free(string) } }
        // Ignored signals stay ignored, but nobody could wait for children without SIGCHLD.
        let ignored: UInt32 = InheritedState.atStart.ignoredSignals.subtracting([SIGCHLD]).reduce(0) { $0 | 1 << UInt32($1) }
        var pid: pid_t = 0
        let file = path.map(CChar.init(bitPattern:)) + [0]
        let code = child_start(file, &arguments, &environment, ignored, childGuard?.pipe ?? -1, &pid)
        if [EAGAIN, ENOMEM, EMFILE, ENFILE].contains(code) { throw CommandFailure(lacking: "a process", code) }
        guard code == 0 else { throw ProgramLookup.failure(path, code) }
        return ChildCommand(group: pid)
    }

    private static func strings(_ bytes: [[UInt8]]) -> [UnsafeMutablePointer<CChar>?] {
        bytes.map { strdup($0.map(CChar.init(bitPattern:)) + [0]) } + [nil]
    }

    /// What happened to it; nil if that is all.
    func change(keyboard: @autoclosure () -> RunMachine.Keyboard, lockIsValid: @autoclosure () -> Bool) -> RunMachine.Event? {
        var status: Int32 = 0
        var pid: pid_t
        // Process 1 also gets orphans of other programs, and must wait for them.
        repeat { pid = waitpid(-1, &status, WNOHANG | WUNTRACED | WCONTINUED) } while pid > 0 && pid != group
        guard pid == group else { return nil }
        // wait(2) in numbers, because the macros cannot be imported. The first number is for Linux, the second for BSD.
        if status == 0xFFFF || status == SIGCONT << 8 | 0x7F { return .childContinued }
        if status & 0xFF == 0x7F { return .childStopped(by: (status >> 8) & 0xFF, keyboard: keyboard()) }
        return .childEnded(status & 0x7F == 0 ? .status((status >> 8) & 0xFF) : .signal(status & 0x7F), lockIsValid: lockIsValid())
    }

    /// Returns false if all of the group runs as another user, whom we may not signal.
    func signal(_ number: Int32) -> Bool { kill(-group, number) == 0 || errno != EPERM || !hasMembers }

    var hasMembers: Bool {
        guard kill(-group, 0) == 0 || errno == EPERM else { return false }
        // Dead processes count for kill(2) until their parent has waited for them. In some containers process 1 never does.
        #if os(Linux)
        let members = (try? FileManager.default.contentsOfDirectory(atPath: "/proc"))?.compactMap(isAlive(member:)) ?? []
        // None at all means that others' processes are hidden from us.
        return members.isEmpty || members.contains(true)
        #else
        var (question, members) = ([CTL_KERN, KERN_PROC, KERN_PROC_PGRP, group], [kinfo_proc](repeating: kinfo_proc(), count: 64))
        var size = members.count * MemoryLayout<kinfo_proc>.stride
        guard sysctl(&question, 4, &members, &size, nil, 0) == 0 else { return true }
        return members.prefix(size / MemoryLayout<kinfo_proc>.stride).contains { Int32($0.kp_proc.p_stat) != SZOMB }
        #endif
    }

    #if os(Linux)
    /// Whether any thread of a process still runs; nil if the process is not in the group.
    private func isAlive(member process: String) -> Bool? {
        // Read as bytes, because the name of a process need not be UTF-8.
        guard process.first?.isNumber == true, let stat = FileManager.default.contents(atPath: "/proc/\(process)/stat"),
            let nameEnd = stat.lastIndex(of: UInt8(ascii: ")"))
        else { return nil }
        // proc(5) numbers these fields from 3 on: the state, the group as 5, and the number of threads as 20.
        let fields = String(decoding: stat[nameEnd...].dropFirst(), as: UTF8.self).split(separator: " ")
        guard fields.count > 17, fields[2] == "\(group)" else { return nil }
        let state = fields[0]
        let threads = Int(fields[17]) ?? 0
        // The state is that of the main thread, which is a zombie after pthread_exit while the others go on.
        return state != "Z" && state != "X" || threads > 1
    }
    #endif

    /// Our environment byte for byte, with these variables put in their place.
    private static func changed(by variables: [String: String?]) -> [[UInt8]] {
        let entries: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>? = environ
        let ours = sequence(first: 0) { $0 + 1 }.lazy.map { entries?[$0] }.prefix { $0 != nil }
            .compactMap { entry in entry.map { Array(cString: $0) } }
        let replaced = variables.keys.map { Array("\($0)=".utf8) }
        return ours.filter { entry in !replaced.contains { entry.starts(with: $0) } }
            + variables.sorted { $0.key < $1.key }.compactMap { name, value in value.map { Array("\(name)=\($0)".utf8) } }
    }
}
