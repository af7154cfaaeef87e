import Foundation
import RedlockCore

/// Keeps an option that names an output file from destroying another file, as after a slip in tab completion.
package enum OutputFile {
    /// Whether writing to `path` would destroy anything. Devices and pipes keep nothing.
    package static func hasContents(at path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG && status.st_size > 0
    }

    /// Why `option` must not write to `path`; nil if that would destroy nothing, or only an earlier output.
    ///
    /// - Parameter isOutput: recognizes an output of the option by the beginning of its text.
    package static func refusal(of path: String?, for option: String, isOutput: (String) -> Bool) -> String? {
        guard let path, hasContents(at: path) else { return nil }
        let start = (try? FileHandle(forReadingAtPath: path)?.read(upToCount: 4_096)) ?? Data()
        if isOutput(String(decoding: start, as: UTF8.self)) { return nil }
        return "\(Quoting.oneLine(path)) was not replaced, because it is not an output of \(option); name a new file"
    }
}
