import CommandOutput
import Foundation
import RedlockCore
import RedlockNode
import Synchronization

/// The file in which the copies' output is merged with the faults, each line at the time at which it arrives.
final class Transcript: Sendable {
    static let fileName = "timeline.log"
    private static let tailLength = 20

    let startedAt = BootClock.now()
    private let file: FileHandle
    private let state = Mutex<(tail: [String], failure: String?)>(([], nil))

    init(folder: String) throws {
        let url = URL(filePath: folder).appending(path: Self.fileName)
        try Data().write(to: url)
        file = try FileHandle(forWritingTo: url)
    }

    /// The last lines.
    var tail: [String] { state.withLock { $0.tail } }
    /// Why lines are missing from the file, if any are.
    var failure: String? { state.withLock { $0.failure } }

    func add(_ text: String, from source: String = "chaos") {
        state.withLock { state in
            let time = String(format: "%8.3f s", (BootClock.now() - startedAt).fractionalSeconds)
            let line = "\(time)  \(source.padded(to: 7))  \(text)"
            state.tail = state.tail.suffix(Self.tailLength - 1) + [line]
            do { try file.write(contentsOf: Data("\(line)\n".utf8)) } catch {
                state.failure = "\(Self.fileName) cannot be written: \(error.localizedDescription)"
            }
        }
    }
}
