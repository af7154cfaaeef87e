package import Foundation

/// The text files of this repository.
package enum Repository {
    package static let root = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()

    package struct File: Sendable {
        /// The file's path, relative to the root of the repository.
        package let path: String
        package let text: String

        package var name: String { String(path.split(separator: "/").last ?? "") }
    }

    /// All text files of this repository: sources, tests, fixtures, articles and scripts.
    package static let files: [File] = {
        let top = ["Sources", "Tests", "Fixtures", ".github", ".ci", "README.md", "Package.swift", "cluster.sh"]
        return top.flatMap { files(under: $0) }
    }()

    /// The paths of all text files and of the folders that contain them, relative to the root.
    package static let paths = Set(
        files.flatMap { file in
            sequence(first: file.path) { path in path.lastIndex(of: "/").map { String(path[..<$0]) } }
        })

    package static func text(_ path: String) throws -> String {
        try String(contentsOf: root.appending(path: path), encoding: .utf8)
    }

    private static func files(under top: String) -> [File] {
        var paths = [top]
        let below = FileManager.default.enumerator(atPath: root.appending(path: top).path)
        while let path = below?.nextObject() as? String {
            // Skips the build products of packages among the fixtures.
            if path.hasSuffix(".build") { below?.skipDescendants() } else { paths.append("\(top)/\(path)") }
        }
        return paths.sorted().compactMap { path in
            // Reading fails for folders and for files that are not UTF-8, which leaves them out.
            (try? text(path)).map { File(path: path, text: $0) }
        }
    }
}
