#if os(Linux)
import Foundation
import RedisServers
import TestSupport

/// The modules that were built for these tests.
enum BuiltModules {
    private static let products = URL(filePath: Program.path).deletingLastPathComponent().resolvingSymlinksInPath()

    // Each compiler has its own wording for messages, and the tests expect that of Swift 6.3.
    #if compiler(>=6.3) && compiler(<6.4)
    static let hasExpectedWording = true
    #else
    static let hasExpectedWording = false
    #endif

    /// Runs a Swift compiler tool with the built modules on its import path.
    static func run(_ command: [String]) throws -> CapturedProcess.Result {
        // SwiftPM has two build systems, and each puts its module maps and modules in folders of its own.
        let script = """
            products=$1 root=$2 scratch=$1
            shift 2
            until [ -z "$scratch" ] || [ -d "$scratch/checkouts" ]; do scratch=${scratch%/*}; done
            for map in "$products"/*.build/module.modulemap "$products"/../../Intermediates.noindex/GeneratedModuleMaps*/*.modulemap \\
                "$scratch"/checkouts/*/Sources/*/include/module.modulemap "$root"/Sources/*/module.modulemap; do
                case $map in *-tool.build/*) continue ;; esac
                [ ! -f "$map" ] || set -- "$@" -Xcc "-fmodule-map-file=$map"
            done
            target=$(swift -print-target-info | sed -n 's/.*"moduleTriple": "\\(.*\\)".*/\\1/p')
            exec "$@" -I "$products/Modules" -I "$products" -target "$target"
            """
        return try CapturedProcess.run("/bin/sh", ["-c", script, "sh", products.path, Repository.root.path] + command)
    }
}
#endif
