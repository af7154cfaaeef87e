import Foundation

/// The path of an executable that was built with the tests. The environment variable `variable` overrides it.
package func builtProgram(_ name: String, unless variable: String) -> String {
    if let path = ProcessInfo.processInfo.environment[variable] { return path }
    // SwiftPM puts executables next to the test bundle.
    #if canImport(Darwin)
    // Foundation finds a bundle by a class in it.
    final class OfTests {}
    let directory = Bundle(for: OfTests.self).bundleURL.deletingLastPathComponent()
    #else
    let directory = URL(filePath: CommandLine.arguments[0]).deletingLastPathComponent()
    #endif
    return directory.appending(path: name).path
}
