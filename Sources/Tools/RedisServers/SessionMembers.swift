import Foundation
import Synchronization

/// Sends signals to the processes of one session, whose ID is the process ID of its leader.
final class SessionMembers: Sendable {
    private let isTerminating = Atomic(false)
    /// Set before the leader is reaped. Signals are sent under the same lock, so they never reach a session that reuses the ID.
    private let isOver = Mutex(false)

    /// Sends SIGSTOP or SIGKILL, also to children that are started meanwhile.
    func signalAll(_ number: Int32, session: Int32) {
        unlessOver {
            var reached: Set<Int32> = []
            while case let new = Self.living(in: session).filter({ !reached.contains($0) }), !new.isEmpty {
                for pid in new { kill(pid, number) }
                reached.formUnion(new)
            }
        }
    }

    /// Resumes children before their parents, which might react to a stopped child.
    func resume(session: Int32) {
        unlessOver { for pid in Self.living(in: session).reversed() { kill(pid, SIGCONT) } }
    }

    /// Resumes the processes outside the leader's process group, and returns whether there are any. The guard of a `redlock run`
    /// stays stopped, because it would kill the others as soon as it saw the time.
    func resumeOtherGroups(session: Int32) -> Bool {
        var others: [Int32] = []
        unlessOver {
            others = Self.living(in: session).filter { getpgid($0) != session && !Self.isGuard($0) }
            for pid in others.reversed() { kill(pid, SIGCONT) }
        }
        return !others.isEmpty
    }

    /// Stops the session first, so that no child is started that misses the signal.
    func terminate(session: Int32) {
        isTerminating.store(true, ordering: .relaxed)
        signalAll(SIGSTOP, session: session)
        unlessOver { for pid in Self.living(in: session) { kill(pid, SIGTERM) } }
        resume(session: session)
    }

    /// Blocks until the session of a leader that has ended is empty. Kills its processes, unless they were asked to end.
    func end(session: Int32) {
        if !isTerminating.load(ordering: .relaxed) { signalAll(SIGKILL, session: session) }
        while !Self.living(in: session).isEmpty { Thread.sleep(forTimeInterval: 0.02) }
        isOver.withLock { $0 = true }
    }

    private func unlessOver(_ body: () -> Void) { isOver.withLock { if !$0 { body() } } }

    /// The session's processes that we may signal, without zombies. Parents come first, unless process IDs have wrapped around.
    private static func living(in session: Int32) -> [Int32] {
        allProcesses().filter { $0 > 0 && getsid($0) == session && kill($0, 0) == 0 && !isZombie($0) }.sorted()
    }

    #if canImport(Darwin)
    private static func allProcesses() -> [Int32] { entries([KERN_PROC_ALL]).map(\.kp_proc.p_pid) }

    private static func isZombie(_ pid: Int32) -> Bool { entries([KERN_PROC_PID, pid]).allSatisfy { Int32($0.kp_proc.p_stat) == SZOMB } }

    /// A process cannot rename itself on macOS.
    private static func isGuard(_ pid: Int32) -> Bool {
        entries([KERN_PROC_PID, pid]).contains { withUnsafeBytes(of: $0.kp_proc.p_comm) { $0.starts(with: "redlock\0".utf8) } }
    }

    private static func entries(_ selector: [Int32]) -> [kinfo_proc] {
        var name = [CTL_KERN, KERN_PROC] + selector
        let length = UInt32(name.count)
        let stride = MemoryLayout<kinfo_proc>.stride
        var size = 0
        guard sysctl(&name, length, nil, &size, nil, 0) == 0 else { return [] }
        // The table may grow between the two calls.
        size *= 2
        var entries = [kinfo_proc](repeating: kinfo_proc(), count: size / stride + 1)
        guard sysctl(&name, length, &entries, &size, nil, 0) == 0 else { return [] }
        return Array(entries.prefix(size / stride))
    }
    #else
    private static func allProcesses() -> [Int32] {
        ((try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []).compactMap { Int32($0) }
    }

    private static func isGuard(_ pid: Int32) -> Bool {
        (try? FileHandle(forReadingAtPath: "/proc/\(pid)/comm")?.read(upToCount: 64)) == Data("lock-guard\n".utf8)
    }

    /// The state follows the program's name, which is in parentheses and may contain some itself.
    private static func isZombie(_ pid: Int32) -> Bool {
        guard let line = try? FileHandle(forReadingAtPath: "/proc/\(pid)/stat")?.read(upToCount: 512) else { return true }
        return line.split(separator: UInt8(ascii: ")")).last?.starts(with: " Z".utf8) ?? true
    }
    #endif
}
