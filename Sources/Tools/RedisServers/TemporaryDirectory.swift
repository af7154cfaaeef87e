import Foundation

/// A private directory that is deleted when this object is released, and at the latest when this process ends.
package final class TemporaryDirectory: Sendable {
    let path: String

    package init() throws {
        path = try ProcessGuard.shared.get().newPath()
        try makePrivateDirectory(path)
    }

    deinit { delete() }

    /// The path of a file in this directory.
    package func file(_ name: String) -> String { "\(path)/\(name)" }

    /// The contents of a file in this directory, or an empty string if the file does not exist.
    package func text(of name: String) -> String {
        String(decoding: FileManager.default.contents(atPath: file(name)) ?? Data(), as: UTF8.self)
    }

    /// Writes a file that only this user can read.
    package func save(_ text: String, as name: String) throws {
        let isSaved = FileManager.default.createFile(
            atPath: file(name), contents: Data(text.utf8), attributes: [.posixPermissions: 0o600])
        guard isSaved else { throw RedisServerError.system(call: "write \(file(name))", code: errno) }
    }

    func delete() { try? FileManager.default.removeItem(atPath: path) }
}

/// Creates a directory that only this user can enter.
func makePrivateDirectory(_ path: String) throws {
    guard mkdir(path, 0o700) == 0 else { throw RedisServerError.system(call: "mkdir \(path)", code: errno) }
}
