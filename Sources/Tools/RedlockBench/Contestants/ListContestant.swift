import CommandOutput
import Foundation
import RedisServers

/// The contestant for `redlock list`, which runs once in each turn, in a process of its own.
struct ListContestant: Contestant {
    let name = "redlock list"
    /// The path of the `redlock` command.
    let command: String
    let urls: [String]
    /// The number of locks that the command must list for its trial to count.
    let locks: Int

    private static let timeout = Duration.seconds(600)

    /// Finds the `redlock` command beside this program, where it has the same build configuration.
    static func findCommand() throws -> String {
        let path = Bundle.main.bundleURL.appending(path: "redlock").path
        guard FileManager.default.isExecutableFile(atPath: path) else {
            throw ToolFailure("there is no \(path); build it with `swift build -c release --product redlock`")
        }
        return path
    }

    func run(seconds _: Double) async throws -> Trial {
        let begun = ContinuousClock.now
        // The environment is empty, so that the user's REDLOCK_ variables cannot change what is listed.
        let process = try CapturedProcess(command, ["list"] + urls.flatMap { ["--node", $0] }, environment: [:])
        let watcher = Task { await Self.watchMemory(of: process, killingAt: begun + Self.timeout) }
        let result = await process.result
        let elapsed = begun.duration(to: .now)
        watcher.cancel()
        guard result.status == 0, result.output.utf8.count(where: { $0 == UInt8(ascii: "\n") }) > locks else {
            throw ToolFailure("redlock list ended with \(result.status), and did not list \(locks) locks: \(result.errors)")
        }
        return Trial(cycles: locks, seconds: elapsed / .seconds(1), memory: await watcher.value)
    }

    /// Reads the peak memory of a process until this task is cancelled, and kills the process at the deadline.
    ///
    /// The peak disappears from /proc with the process. `getrusage` keeps it, but includes that of the parent.
    private static func watchMemory(of process: CapturedProcess, killingAt deadline: ContinuousClock.Instant) async -> Int? {
        var peak: Int?
        while !Task.isCancelled {
            peak = ProcessStatistics.peakResidentBytes(of: process.pid) ?? peak
            if .now > deadline { process.signal(SIGKILL) }
            try? await Task.sleep(for: .milliseconds(20))
        }
        return peak
    }
}
