import CommandOutput
import Foundation
import RedlockCore
import RedlockNode
import Synchronization

/// The file in which the copies' output is merged with the faults, each line at the time at which it arrives.
final class Transcript: Sendable {
    static let fileName = "timeline.log"

    let startedAt = BootClock.now()
    private let file: FileHandle
    private let storage: StorageURL?
    private let state = Mutex<(excerpts: Excerpts, failure: String?)>((Excerpts(), nil))

    /// - Parameter storage: the URL whose passwords are masked in the output of programs.
    init(folder: String, storage: StorageURL?) throws {
        self.storage = storage
        let url = URL(filePath: try ReportFolder(folder).claim(Self.fileName))
        try Data().write(to: url)
        file = try FileHandle(forWritingTo: url)
    }

    var excerpts: Excerpts { state.withLock { $0.excerpts } }
    /// Why lines are missing from the file, if any are.
    var failure: String? { state.withLock { $0.failure } }

    func mark() -> Int { state.withLock { $0.excerpts.mark() } }

    func keepMoment(since start: Int) { state.withLock { $0.excerpts.keepMoment(since: start) } }

    /// Adds a line of the harness.
    func add(_ text: String) { write(text, from: "chaos") }

    func add(_ output: String, from program: String) { write(storage?.maskingPasswords(in: output) ?? output, from: program) }

    private func write(_ text: String, from source: String) {
        state.withLock { state in
            let time = String(format: "%8.3f s", (BootClock.now() - startedAt).fractionalSeconds)
            let line = "\(time)  \(source.padded(to: 7))  \(Escaping.paragraph(text))"
            state.excerpts.add(line)
            do { try file.write(contentsOf: Data("\(line)\n".utf8)) } catch {
                state.failure = "\(Self.fileName) cannot be written: \(ReportFolder.cause(of: error))"
            }
        }
    }
}
