#if os(Linux)
import Foundation
import RedisServers
import TestSupport

/// The modules that were built for these tests.
enum BuiltModules {
    /// Runs a Swift compiler tool with the built modules on its import path.
    ///
    /// - Returns: the tool's standard error.
    @discardableResult
    static func run(_ tool: String, _ arguments: [String]) throws -> String {
        let built = URL(filePath: Program.path).deletingLastPathComponent().resolvingSymlinksInPath()
        let checkouts = built.deletingLastPathComponent().deletingLastPathComponent().appending(path: "checkouts")
        // The module maps of the C modules that ours depend on.
        let script = """
            for map in $(find "$1"/*/Sources "$2" "$3"/Sources -name module.modulemap -not -path '*-tool.build/*'); do set -- "$@" -Xcc "-fmodule-map-file=$map"; done
            modules=$2/Modules tool=$4
            shift 4
            exec "$tool" "$@" -I "$modules" -target "$(uname -m)-unknown-linux-gnu"
            """
        let scriptArguments = [checkouts.path, built.path, Repository.root.path, tool] + arguments
        return try CapturedProcess.run("/bin/sh", ["-c", script, "sh"] + scriptArguments).errors
    }
}
#endif
