import Foundation

/// A named pipe that is full and has no active reader, like a program's output behind `less` or after Ctrl-S.
final class FullPipe: Sendable {
    let path = NSTemporaryDirectory() + "redlock-cli-\(UUID().uuidString).pipe"
    private let descriptor: Int32

    init() {
        mkfifo(path, 0o600)
        descriptor = open(path, O_RDWR | O_NONBLOCK)
        // Single bytes may still fit when a whole page does not.
        for size in [4096, 1] { while write(descriptor, [UInt8](repeating: 0, count: size), size) > 0 {} }
    }

    deinit {
        close(descriptor)
        unlink(path)
    }
}
