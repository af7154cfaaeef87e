import CMallocCount
import Foundation

/// CPU and memory statistics of processes, read from /proc.
enum ProcessStatistics {
    /// CPU time of a redis-server so far, in microseconds; nil where there is no /proc.
    ///
    /// `schedstat` counts nanoseconds of the main thread, where redis-server works. `stat` counts only ticks of 10 ms.
    static func cpu(ofServer pid: Int32) -> Double? {
        if let nanoseconds = number(0, in: "/proc/\(pid)/schedstat"), nanoseconds > 0 { return nanoseconds / 1_000 }
        let userTimeField = 13
        let systemTimeField = 14
        let ticks = [userTimeField, systemTimeField].compactMap { number($0, in: "/proc/\(pid)/stat") }
        return ticks.count < 2 ? nil : ticks.reduce(0, +) * 1e6 / Double(sysconf(Int32(_SC_CLK_TCK)))
    }

    /// The memory of this process that is resident, in bytes; nil where there is no /proc.
    ///
    /// Freed memory is returned to the system first. Otherwise, the next workload would reuse it and seem to need none.
    static func residentBytes() -> Int? {
        malloc_give_back()
        return number(1, in: "/proc/self/statm").map { Int($0) * Int(sysconf(Int32(_SC_PAGESIZE))) }
    }

    /// The growth of resident memory since an earlier result of ``residentBytes()``, in bytes, or nil if it is unknown.
    static func growth(since before: Int?) -> Int? {
        guard let before, let now = residentBytes() else { return nil }
        return max(now - before, 0)
    }

    /// The load average over the last minute; nil where there is no /proc.
    static func load() -> Double? { number(0, in: "/proc/loadavg") }

    static func processor() -> String? {
        let line = text("/proc/cpuinfo").split(separator: "\n").first { $0.hasPrefix("model name") }
        return line?.split(separator: ":").last.map { $0.trimmingCharacters(in: .whitespaces) }
    }

    private static func text(_ path: String) -> String {
        String(decoding: FileManager.default.contents(atPath: path) ?? Data(), as: UTF8.self)
    }

    /// The whitespace-separated field at `index` in a file, as a number.
    private static func number(_ index: Int, in path: String) -> Double? {
        let words = text(path).split { $0 == " " || $0 == "\n" }
        return words.indices.contains(index) ? Double(words[index]) : nil
    }
}
