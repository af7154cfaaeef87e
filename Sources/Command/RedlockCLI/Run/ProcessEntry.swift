import CChild
import CommandOutput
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
    let isStopped: Bool
    /// The signal that has stopped the process; nil if it runs, or if the system does not tell. Linux hides the signal for another
    /// user's process, and once the parent has collected it. Old kernels never tell it.
    var stopSignal: Int32?
    /// Whether a tracer has halted the process. `strace` does that for a moment at each system call, and for as long as it is stopped.
    var isHaltedByTracer = false
    /// Nil once the process has exited, because macOS then makes it ignore all signals.
    var dispositions: SignalDispositions?
    /// The name of the program, without its arguments, which may be secrets.
    var name = ""

    var pid: pid_t { identity.pid }
}

extension ProcessEntry {
    /// Reads one process, which may be a zombie.
    init?(reading pid: pid_t) {
        var row = child_process()
        guard child_read_process(pid, &row) else { return nil }
        self.init(row: row)
    }

    init(row: child_process) {
        self.init(identity: Identity(pid: row.pid, start: row.start), parent: row.parent, group: row.group, isStopped: row.is_stopped)
        if isStopped, row.stop_signal != 0 { stopSignal = row.stop_signal }
        isHaltedByTracer = row.is_halted_by_tracer
        if row.is_alive { dispositions = SignalDispositions(ignored: UInt64(row.ignored), caught: UInt64(row.caught)) }
        name = withUnsafeBytes(of: row.name) { Escaping.text(Array($0.prefix { $0 != 0 })) }
    }
}
