import Foundation
import Synchronization

/// Ends a run or a suite early, with a report, at Ctrl-C, SIGTERM or a closed terminal. A second signal ends the
/// process at once.
enum Interruption {
    private static let signals = Atomic(0)

    static var hasCome: Bool { signals.load(ordering: .relaxed) > 0 }

    static func watch() {
        // The handler must not be the first to use it.
        _ = hasCome
        for number in [SIGINT, SIGTERM, SIGHUP] {
            signal(number) { if Interruption.signals.add(1, ordering: .relaxed).oldValue > 0 { _exit(128 + $0) } }
        }
    }
}
