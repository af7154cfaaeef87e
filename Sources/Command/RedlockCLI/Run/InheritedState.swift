import CChild
import Foundation

/// The signal dispositions and descriptors that this process inherited. The child command gets the same ones, whatever
/// our libraries have changed since.
struct InheritedState: Sendable {
    /// The signals that the parent set to be ignored, as `nohup` does, and shells do for background jobs.
    let ignoredSignals: Set<Int32>
    /// The inherited descriptors above standard error, which are meant for the command.
    let descriptors: Set<Int32>

    /// The ignored signals and open descriptors that this process had at launch. `main` reads this property first,
    /// because `SignalRelay` ignores SIGPIPE later, and so does SwiftNIO on Linux.
    static let atStart = InheritedState(
        ignoredSignals: Set((1..<32).filter(child_ignores)), descriptors: openDescriptors())

    /// Sets close-on-exec on every descriptor that was opened since launch, so that the command does not inherit our
    /// connections.
    func hideLaterDescriptors() {
        for number in Self.openDescriptors().subtracting(descriptors) {
            _ = fcntl(number, F_SETFD, fcntl(number, F_GETFD) | FD_CLOEXEC)
        }
    }

    /// The open descriptors from 3 to 1023. Higher ones can only be inherited, because a new descriptor gets the lowest
    /// free number.
    private static func openDescriptors() -> Set<Int32> { Set((3..<1024).filter { fcntl($0, F_GETFD) >= 0 }) }
}
