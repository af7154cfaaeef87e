import Foundation

/// Reads the files that options name. `Data(contentsOf:)` and `String(contentsOfFile:usedEncoding:)` can't be used for them, because
/// they have no size limit, and refuse a pipe such as `<(command)` or `/dev/stdin`.
enum InputFile {
    struct Failure: Error {
        /// The value of `errno`.
        let code: Int32
    }

    /// Reads at most one byte more than `limit`, which shows that a file is too large. The path may name an endless device.
    static func read(_ path: String, limit: Int) throws(Failure) -> Data {
        let descriptor = open(path, O_RDONLY)
        guard descriptor >= 0 else { throw Failure(code: errno) }
        defer { close(descriptor) }
        return try read(FileHandle(fileDescriptor: descriptor), limit: limit)
    }

    static func read(_ file: FileHandle, limit: Int) throws(Failure) -> Data {
        do { return try file.read(upToCount: limit + 1) ?? Data() } catch { throw Failure(code: error.systemCode) }
    }
}

extension Error {
    /// The value of `errno` behind an error of `FileHandle`.
    var systemCode: Int32 { (self as? CocoaError)?.underlying.map { Int32(clamping: ($0 as NSError).code) } ?? EIO }
}
