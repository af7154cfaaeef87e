import Foundation

/// Wall clocks of Redis servers that a test can step or speed up. The servers' monotonic clocks stay correct.
///
/// Each server preloads a small library (Fixtures/clock/steppable-clock.c) that maps one control file. The file has
/// three 64-bit integers: the offset in nanoseconds, the rate error in per mille, and the time from which that error
/// applies.
package struct NodeClocks: Sendable {
    private let folder: String
    private let nodes: Int

    private static let controlFileSize = 3 * MemoryLayout<Int64>.size
    private static let millisecondsPerHour: Int64 = 3_600_000

    /// The C source of the preloaded library, in the checkout in which this program was built.
    private static let source = URL(filePath: #filePath).appending(path: "../../../../Fixtures/clock/steppable-clock.c").standardized.path

    /// The reason why this machine cannot fake the servers' clocks, or nil if it can.
    package static let missing: String? = {
        #if os(Linux)
        if !FileManager.default.fileExists(atPath: source) { return "\(source) is gone" }
        return (try? CCompiler.find()) == nil ? "no C compiler is installed (apt-get install gcc)" : nil
        #else
        return "clocks of servers can be set on Linux only"
        #endif
    }()

    /// Compiles the library and creates a control file for each node, in `folder` or else in a temporary directory.
    package init(folder: String? = nil, nodes: Int) async throws {
        self.folder = try folder ?? ProcessGuard.shared.get().newPath()
        self.nodes = nodes
        let folder = self.folder
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        for node in 0..<nodes { try Data(count: Self.controlFileSize).write(to: file(node)) }
        try await CCompiler.buildLibrary("\(folder)/clock.so", from: Self.source)
    }

    /// The names of the files that the clocks of so many nodes put into their folder.
    package static func fileNames(nodes: Int) -> [String] { ["clock.so"] + (0..<nodes).map(controlFileName) }

    private static func controlFileName(_ node: Int) -> String { "clock-\(node + 1)" }

    /// The environment variables with which the server at index `node` must be started.
    package func variables(_ node: Int) -> [String: String] { ["LD_PRELOAD": "\(folder)/clock.so", "STEPPABLE_CLOCK": file(node).path] }

    /// Steps the clocks of `nodes` to the true time plus `milliseconds`, and lets them run `permille` too fast.
    package func set(_ nodes: [Int], milliseconds: Int64 = 0, permille: Int64 = 0) throws {
        for node in nodes {
            let now = Int64(Date().timeIntervalSince1970 * 1e9)
            // The file is overwritten in place, because the server has mapped it.
            let handle = try FileHandle(forWritingTo: file(node))
            defer { try? handle.close() }
            try handle.write(contentsOf: [milliseconds * 1_000_000, permille, now].withUnsafeBytes { Data($0) })
        }
        // Valkey 9.1 reads the wall clock only once a millisecond, so the next command could still see the former time.
        usleep(2_000)
    }

    /// Steps the clocks of `nodes` to an offset that is one hour beyond the largest current offset of any node.
    package func setForward(_ nodes: [Int]) throws {
        let offsets = try (0..<self.nodes).map { node in
            try Data(contentsOf: file(node)).withUnsafeBytes { $0.loadUnaligned(as: Int64.self) }
        }
        let largestMilliseconds = (offsets.max() ?? 0) / 1_000_000
        try set(nodes, milliseconds: largestMilliseconds + Self.millisecondsPerHour)
    }

    private func file(_ node: Int) -> URL { URL(filePath: "\(folder)/\(Self.controlFileName(node))") }
}
