import Foundation

/// A status of wait(2), whose macros Swift cannot import. Pure.
struct WaitStatus {
    private let bits: Int32

    init(_ bits: Int32) { self.bits = bits }

    /// WIFCONTINUED is the first comparison on Linux, and the second on BSD.
    private var isContinued: Bool { bits == 0xFFFF || bits == SIGCONT << 8 | 0x7F }
    private var isStopped: Bool { !isContinued && bits & 0xFF == 0x7F }

    /// The signal that has stopped the process, if it has stopped.
    var stopSignal: Int32? { isStopped ? (bits >> 8) & 0xFF : nil }

    /// How the process has ended, if it has.
    var end: RunMachine.Outcome? {
        guard !isContinued, !isStopped else { return nil }
        return bits & 0x7F == 0 ? .status((bits >> 8) & 0xFF) : .signal(bits & 0x7F)
    }
}
