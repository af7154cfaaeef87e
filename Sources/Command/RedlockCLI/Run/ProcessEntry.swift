import CChild
import Foundation

/// One row of the system's process table.
struct ProcessEntry: Sendable, Hashable {
    /// Names one process for ever, whereas the system gives its pid to another one after its end.
    struct Identity: Sendable, Hashable {
        let pid: pid_t
        /// When the process started, in the system's own unit.
        let start: Int64
    }

    let identity: Identity
    let parent: pid_t
    let group: pid_t
    /// False for a process that has exited.
    let isAlive: Bool
    let isStopped: Bool
    /// The signal that has stopped the process; nil if it runs, or if the system does not tell. Linux hides the signal for another
    /// user's process, and once the parent has collected it. Old kernels never tell it.
    var stopSignal: Int32?
    /// Whether a tracer has halted the process. `strace` does that for a moment at each system call, and for as long as it is stopped.
    var isHaltedByTracer = false
    /// Nil if the system no longer tells them.
    var dispositions: SignalDispositions?

    var pid: pid_t { identity.pid }
    var ignoresHangUp: Bool { dispositions?.ignores(SIGHUP) == true }
}

#if os(Linux)
extension ProcessEntry {
    /// The processes of our session, which a daemon has left. Returns nil if the table cannot be read.
    static func readSession() -> [ProcessEntry]? {
        let files = FileManager.default
        // In the /proc of another pid namespace, the same numbers mean other processes.
        guard (try? files.destinationOfSymbolicLink(atPath: "/proc/self")) == "\(getpid())" else { return nil }
        guard let names = try? files.contentsOfDirectory(atPath: "/proc") else { return nil }
        let session = getsid(0)
        return names.compactMap { pid_t($0) }.filter { getsid($0) == session }.compactMap(ProcessEntry.init(reading:))
    }

    /// Reads one process, which may be a zombie.
    init?(reading pid: pid_t) {
        var row = child_process_row()
        guard child_read_process(pid, &row) else { return nil }
        // The state is that of the main thread, which is a zombie after pthread_exit while the others go on.
        let state = Unicode.Scalar(UInt8(truncatingIfNeeded: row.state))
        let isAlive = state != "Z" && state != "X" || row.threads > 1
        let identity = Identity(pid: pid, start: row.start)
        self.init(identity: identity, parent: row.parent, group: row.group, isAlive: isAlive, isStopped: state == "T")
        if isStopped, row.exit_code != 0 { stopSignal = row.exit_code }
        isHaltedByTracer = state == "t"
        dispositions = SignalDispositions(ignored: UInt64(row.ignored), caught: UInt64(row.caught))
    }
}
#else
extension ProcessEntry {
    /// The processes of our session, which a daemon has left, and all that have exited, whose session macOS does not tell. Returns nil if
    /// the table cannot be read.
    static func readSession() -> [ProcessEntry]? {
        var query = [CTL_KERN, KERN_PROC, KERN_PROC_ALL]
        var size = 0
        guard sysctl(&query, 3, nil, &size, nil, 0) == 0 else { return nil }
        // The table may grow between the two calls.
        size *= 2
        let stride = MemoryLayout<kinfo_proc>.stride
        var rows = [kinfo_proc](repeating: kinfo_proc(), count: size / stride + 1)
        guard sysctl(&query, 3, &rows, &size, nil, 0) == 0 else { return nil }
        let session = getsid(0)
        return rows.prefix(size / stride).map(ProcessEntry.init(row:)).filter { !$0.isAlive || getsid($0.pid) == session }
    }

    /// Reads one process, which may be a zombie.
    init?(reading pid: pid_t) {
        var query = [CTL_KERN, KERN_PROC, KERN_PROC_PID, pid]
        var row = kinfo_proc()
        var size = MemoryLayout<kinfo_proc>.stride
        // For an unknown process, the call succeeds with no row.
        guard sysctl(&query, 4, &row, &size, nil, 0) == 0, size > 0 else { return nil }
        self.init(row: row)
    }

    private init(row: kinfo_proc) {
        let time = row.kp_proc.p_un.__p_starttime
        let identity = Identity(pid: row.kp_proc.p_pid, start: Int64(time.tv_sec) * 1_000_000 + Int64(time.tv_usec))
        let state = Int32(row.kp_proc.p_stat)
        // A process that is exiting has left its session before it becomes a zombie.
        let isAlive = state != SZOMB && row.kp_proc.p_flag & P_WEXIT == 0
        self.init(identity: identity, parent: row.kp_eproc.e_ppid, group: row.kp_eproc.e_pgid, isAlive: isAlive, isStopped: state == SSTOP)
        if isStopped, row.kp_proc.p_xstat != 0 { stopSignal = Int32(row.kp_proc.p_xstat) }
        // macOS makes an exiting process ignore all signals.
        guard isAlive else { return }
        dispositions = SignalDispositions(ignored: UInt64(row.kp_proc.p_sigignore), caught: UInt64(row.kp_proc.p_sigcatch))
    }
}
#endif
