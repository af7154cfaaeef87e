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
    /// False for a zombie.
    let isAlive: Bool

    var pid: pid_t { identity.pid }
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

    private init?(reading pid: pid_t) {
        // Read as bytes, because the name of a process need not be UTF-8.
        guard let stat = FileManager.default.contents(atPath: "/proc/\(pid)/stat"), let nameEnd = stat.lastIndex(of: UInt8(ascii: ")"))
        else { return nil }
        // proc(5) numbers these fields from 3 on.
        let fields = String(decoding: stat[nameEnd...].dropFirst(), as: UTF8.self).split(separator: " ")
        guard fields.count > 19, let parent = pid_t(fields[1]), let group = pid_t(fields[2]), let threads = Int(fields[17]),
            let start = Int64(fields[19])
        else { return nil }
        // The state is that of the main thread, which is a zombie after pthread_exit while the others go on.
        let state = fields[0]
        let isAlive = state != "Z" && state != "X" || threads > 1
        self.init(identity: Identity(pid: pid, start: start), parent: parent, group: group, isAlive: isAlive)
    }
}
#else
extension ProcessEntry {
    /// The processes of our session, which a daemon has left, and all zombies, whose session macOS does not tell. Returns nil if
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

    private init(row: kinfo_proc) {
        let time = row.kp_proc.p_un.__p_starttime
        let identity = Identity(pid: row.kp_proc.p_pid, start: Int64(time.tv_sec) * 1_000_000 + Int64(time.tv_usec))
        self.init(identity: identity, parent: row.kp_eproc.e_ppid, group: row.kp_eproc.e_pgid, isAlive: Int32(row.kp_proc.p_stat) != SZOMB)
    }
}
#endif
