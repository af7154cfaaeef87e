import Foundation
import RedlockCore
import RedlockHistory
import RedlockNode
import TestSupport
import Testing

@testable import RedlockChaos

@Suite(.takesTurns) struct RunLogTests {
    @Test("Files are read on from where they ended, lines that are not whole are left, and later operations can be cut off")
    func files() throws {
        let folder = FileManager.default.temporaryDirectory.appending(path: "redlock-chaos-\(UUID())")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let paths = [1, 2].map { folder.appending(path: "\($0).jsonl").path }
        let files = try paths.enumerated().map { try HistoryFile($1, process: $0 + 1) }
        let log = RunLog()
        let before = BootClock.now()
        files[1].note(.acquire(resource: "r0"), lease: 2, at: before + .milliseconds(2))
        files[0].note(.acquire(resource: "r0"), lease: 1, at: before + .milliseconds(1))
        log.collect(paths)
        #expect(log.clients.readAt >= before)
        files[0].note(.refused("contended"), lease: 1, at: before + .milliseconds(3))
        let half = try FileHandle(forWritingTo: URL(filePath: paths[1]))
        try half.seekToEnd()
        try half.write(contentsOf: Data("{\"at\":".utf8))
        log.collect(paths)
        log.collect(paths)
        #expect(log.clients.unreadable.isEmpty)
        #expect(log.clients.operations == 3 && log.clients.refused == 1)
        #expect(log.history().operations.map(\.lease) == [1, 2, 1])
        #expect(log.history(until: before + .milliseconds(2)).operations.map(\.lease) == [1, 2])
    }
}
