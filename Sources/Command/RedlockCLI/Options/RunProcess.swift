import Foundation

/// Identifies the process of a `redlock run`, so that its descendants can tell whether that run has ended.
struct RunProcess: Codable, Sendable {
    enum State: Sendable {
        case running, ended
        /// The process is in another container or on another machine, or the system hides it from this user.
        case unknown
    }

    var pid = getpid()
    /// Tells the process from a later one with the same pid.
    var start = ProcessEntry(reading: getpid())?.identity.start
    // These say where `pid` and `start` have their meaning. macOS has none of the files, and needs none.
    var machine = Self.identifier(in: "/etc/machine-id")
    var boot = Self.identifier(in: "/proc/sys/kernel/random/boot_id")
    var namespaces = ["pid", "time"].compactMap { try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/ns/\($0)") }
        .joined()

    private static func identifier(in path: String) -> String {
        String(decoding: (try? InputFile.read(path, limit: 64)) ?? Data(), as: UTF8.self).trimmingCharacters(in: .newlines)
    }

    func readState() -> State {
        let own = RunProcess()
        // `at` and process managers save an environment, and use it again after a reboot.
        if boot != own.boot, !boot.isEmpty, !own.boot.isEmpty, machine == own.machine, !machine.isEmpty { return .ended }
        guard boot == own.boot, namespaces == own.namespaces, pid > 0 else { return .unknown }
        if kill(pid, 0) != 0, errno == ESRCH { return .ended }
        guard let start, let entry = ProcessEntry(reading: pid) else { return .unknown }
        let isZombie = entry.dispositions == nil
        return entry.identity.start == start && !isZombie ? .running : .ended
    }
}
