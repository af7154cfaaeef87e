import ArgumentParser
import CommandOutput
import Redlock

extension Option where Value == Duration? {
    /// An optional duration option, such as `--ttl 30s`.
    init(
        _ name: NameSpecification = .long, duration help: String,
        read: @escaping @Sendable (String) throws -> Duration = Duration.argument
    ) {
        self.init(name: name, help: ArgumentHelp(help, valueName: "duration"), transform: read)
    }
}

extension Duration {
    /// Parses a duration on the command line: `500ms`, `10s`, `1.5s`, `2m`, `1h`.
    static func argument(_ text: String) throws -> Duration {
        do { return try Setting.duration(text) } catch { throw ValidationError("\(error)") }
    }
}
