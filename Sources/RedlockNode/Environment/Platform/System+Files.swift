#if canImport(Darwin)
import Darwin
#elseif canImport(Musl)
import Musl
#else
import Glibc
#endif

extension System {
    /// Whether a message may repeat a text that was given as a path, because its first name exists. Any other text may be a secret in
    /// the wrong place, such as a private key instead of its path. This blocks on the file system.
    ///
    /// - Parameter folder: where a relative path begins.
    package static func isEvidentPath(_ text: String, in folder: String = ".") -> Bool {
        guard let first = text.unicodeScalars.split(separator: "/").first else { return false }
        return FileStamp(ofFile: "\(text.unicodeScalars.first == "/" ? "" : folder)/\(String(first))") != nil
    }

    /// Appends to a file if it can, and never creates one. This blocks on the file system.
    package static func append(_ text: String, toExistingFile path: String) {
        let descriptor = open(path, O_WRONLY | O_APPEND | O_CLOEXEC)
        guard descriptor >= 0 else { return }
        _ = write(descriptor, text, text.utf8.count)
        close(descriptor)
    }

    /// The entries of a directory; nil if `path` is not a readable directory. This blocks on the file system.
    static func names(inDirectory path: String) -> [String]? {
        guard let directory = opendir(path) else { return nil }
        defer { closedir(directory) }
        var names: [String] = []
        while let entry = readdir(directory) {
            // An entry can be shorter than its type, so the name is read in place.
            let offset = MemoryLayout<dirent>.offset(of: \.d_name) ?? 0
            names.append(String(cString: (UnsafeRawPointer(entry) + offset).assumingMemoryBound(to: CChar.self)))
        }
        return names
    }
}

/// The inode, size and modification time of a file, which show whether it was rewritten or replaced.
struct FileStamp: Equatable {
    private let inode: UInt64
    private let size: Int64
    private let modifiedSeconds: Int64
    private let modifiedNanoseconds: Int

    init(_ status: stat) {
        #if canImport(Darwin)
        let modified = status.st_mtimespec
        #else
        let modified = status.st_mtim
        #endif
        inode = UInt64(status.st_ino)
        size = Int64(status.st_size)
        modifiedSeconds = Int64(modified.tv_sec)
        modifiedNanoseconds = modified.tv_nsec
    }

    /// Reads a file's stamp; nil if there is no such file. This blocks on the file system.
    init?(ofFile path: String) {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        self.init(status)
    }
}
