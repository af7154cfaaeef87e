import Foundation
import RedlockCore
import RedlockHistory
import RedlockNode

/// Records when this process got no CPU. On a busy machine, no client can be told in time.
///
/// The thread that measures this sleeps most of the time, so it gets a CPU sooner than the threads that work. It therefore looks at
/// their waits, too, and at the time that a hypervisor gave to others: the timers of that CPU are then late.
enum StallDetector {
    /// - Parameter margin: how long before the end of its lease a holder is told.
    static func start(margin: Nanoseconds, in file: HistoryFile) {
        let step = UInt32(clamping: max(margin.count / 10_000, 1_000))
        let thread = Thread {
            var waits = ThreadWaits()
            var pulse = PulseLooks(margin: margin, from: BootClock.now())
            while true {
                usleep(step)
                let now = BootClock.now()
                guard let stall = pulse.stall(at: now, longestWait: waits.longestSinceLastLook()) else { continue }
                file.note(.paused, at: stall.lowerBound)
                file.note(.resumed, at: stall.upperBound)
            }
        }
        thread.stackSize = 256 * 1024
        thread.start()
    }
}

/// Decides from look to look whether the process had a stall. Stalls of a quarter of the margin count, because telling takes several
/// threads.
struct PulseLooks {
    private let margin: Nanoseconds
    private var last: Instant
    /// Many short waits are as bad as a long one, because several threads are needed one after the other.
    private var recent: [(at: Instant, wait: Nanoseconds)] = []
    private var lastStallEnded: Instant

    init(margin: Nanoseconds, from start: Instant) { (self.margin, last, lastStallEnded) = (margin, start, start) }

    /// Stalls never overlap: in a history, the end of one ends all that have begun.
    mutating func stall(at now: Instant, longestWait: Nanoseconds) -> Range<Instant>? {
        defer { last = now }
        recent.append((now, longestWait))
        recent.removeAll { [margin] in now - $0.at > margin }
        let sum = recent.reduce(Nanoseconds.zero) { $0 + $1.wait }
        guard max(now - last, longestWait) > margin / 4 || sum > margin / 2 else { return nil }
        let began = min(last - longestWait, sum > margin / 2 ? now - margin : now)
        defer { lastStallEnded = now }
        return max(began, lastStallEnded)..<now
    }
}

/// How long the threads of this process waited for a CPU although they had work, as the Linux kernel counts it.
struct ThreadWaits {
    private var waited: [Int32: Int64] = [:]
    private var stolen: Int64?

    /// The longest wait of any thread since the last call; zero on other systems.
    mutating func longestSinceLastLook() -> Nanoseconds {
        var longest: Int64 = 0
        #if os(Linux)
        // The eighth number of the first line: the stolen time of all CPUs, in hundredths of a second.
        if let total = Self.number(8, in: "/proc/stat").map({ $0 * 10_000_000 }) {
            longest = total - (stolen ?? total)
            stolen = total
        }
        guard let threads = opendir("/proc/self/task") else { return .zero }
        defer { closedir(threads) }
        while let entry = readdir(threads) {
            let thread = withUnsafePointer(to: &entry.pointee.d_name) { atoi(UnsafeRawPointer($0).assumingMemoryBound(to: CChar.self)) }
            guard thread > 0, let total = Self.total(of: thread) else { continue }
            if let before = waited.updateValue(total, forKey: thread) { longest = max(longest, total - before) }
        }
        #endif
        return Nanoseconds(longest)
    }

    #if os(Linux)
    /// The second number of `schedstat`: the time on the run queue, in nanoseconds.
    private static func total(of thread: Int32) -> Int64? { number(1, in: "/proc/self/task/\(thread)/schedstat") }

    /// The number that follows `words` words in a file. Read with C's functions, because a client looks at all its
    /// threads a hundred times a second.
    private static func number(_ words: Int, in path: String) -> Int64? {
        let file = open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return nil }
        defer { close(file) }
        return withUnsafeTemporaryAllocation(of: CChar.self, capacity: 256) { text in
            guard let start = text.baseAddress else { return nil }
            let count = read(file, start, text.count - 1)
            guard count > 0 else { return nil }
            start[count] = 0
            var word = UnsafeMutablePointer?(start)
            for _ in 0..<words { word = word.flatMap { strchr($0 + strspn($0, " "), 32) } }
            return word.map { strtoll($0, nil, 10) }
        }
    }
    #endif
}
