import Foundation

/// Identifies the process of a `redlock run`, so that its descendants can tell whether that run has ended.
struct RunProcess: Codable, Sendable {
    enum State: Sendable {
        case running, ended
        /// The process is in another container or on another machine, or the system hides it from this user. A reboot looks the same,
        /// because cloned machines share their ID and often their name.
        case unknown
    }

    var pid = getpid()
    /// Tells the process from a later one with the same pid.
    var start = ProcessEntry(reading: getpid())?.identity.start
    /// Where `pid` and `start` have their meaning.
    var scope = Self.ownScope

    /// Linux counts start times from the boot, and namespaces change both numbers. macOS has none of these files, and needs none.
    private static var ownScope: String {
        let boot = (try? InputFile.read("/proc/sys/kernel/random/boot_id", limit: 64)) ?? Data()
        let namespaces = ["pid", "time"].compactMap { try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/ns/\($0)") }
        return String(decoding: boot, as: UTF8.self).trimmingCharacters(in: .newlines) + namespaces.joined()
    }

    func readState() -> State {
        guard scope == Self.ownScope, pid > 0 else { return .unknown }
        if kill(pid, 0) != 0, errno == ESRCH { return .ended }
        guard let start, let entry = ProcessEntry(reading: pid) else { return .unknown }
        let isZombie = entry.dispositions == nil
        return entry.identity.start == start && !isZombie ? .running : .ended
    }
}
