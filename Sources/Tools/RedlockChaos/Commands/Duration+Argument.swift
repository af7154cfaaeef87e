public import ArgumentParser
import CommandOutput
import Redlock

/// Lets command-line options take durations such as `500ms`, `60s` and `1.5m`.
extension Duration: @retroactive ExpressibleByArgument {
    /// Parses a duration of at most a year.
    public init?(argument: String) {
        guard let duration = try? Setting.duration(argument) else { return nil }
        self = duration
    }

    /// The duration in the syntax of the command line, for the help text.
    public var defaultValueDescription: String { argument }
}

extension ClosedRange<Duration> {
    static let upToADay = Duration.milliseconds(1) ... .seconds(86_400)
}
