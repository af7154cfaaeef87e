import Testing

/// The suites that run the command against real servers.
@Suite("With real servers")
enum EndToEnd {}
