import CommandOutput
import Foundation

/// A folder for reports, which may also have a user's own files.
///
/// A name cannot tell whose a file is: a user may have a `report.html` too. So the harness adds each name to a list in the folder
/// before it writes the file, and the next run removes only what is listed.
struct ReportFolder: Sendable {
    static let verdictName = "verdict.json"
    private static let listName = ".redlock-chaos-files"

    let path: String

    init(_ path: String) { self.path = path }

    /// The system's words for a file error. Foundation's own description is often only an error number.
    static func cause(of error: any Error) -> String {
        let underlying = ((error as? CocoaError)?.underlying ?? error) as NSError
        guard underlying.domain == NSPOSIXErrorDomain else { return error.localizedDescription }
        return String(cString: strerror(Int32(truncatingIfNeeded: underlying.code)))
    }

    /// Creates the folder, and removes what earlier runs have written there.
    func prepare() throws(ToolFailure) {
        do {
            try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
            try clear()
            try Data().write(to: URL(filePath: file(Self.listName)))
        } catch {
            throw ToolFailure("the folder \(path) cannot be used: \(ReportFolder.cause(of: error)); choose another with --report")
        }
    }

    /// Lists a file as the harness's own, and returns its path, at which there is then no file.
    @discardableResult func claim(_ name: String) -> String {
        list(name, as: .typeRegular)
        try? removeFile(name)
        return file(name)
    }

    /// Lists a folder within this one, without creating it.
    func claimFolder(_ name: String) -> ReportFolder {
        list(name, as: .typeDirectory)
        return ReportFolder(file(name))
    }

    /// Writes a whole file, or leaves none.
    func write(_ data: Data, to name: String) throws {
        do { try data.write(to: URL(filePath: claim(name))) } catch {
            try? removeFile(name)
            throw error
        }
    }

    private func file(_ name: String) -> String { "\(path)/\(name)" }

    /// Leaves out a name that something of another type has taken, because that is the user's.
    private func list(_ name: String, as expected: FileAttributeType) {
        guard type(of: name) ?? expected == expected else { return }
        let list = open(file(Self.listName), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o666)
        // Without its line, a file only outlives the next run.
        if list >= 0 { try? FileHandle(fileDescriptor: list, closeOnDealloc: true).write(contentsOf: Data("\(name)\n".utf8)) }
    }

    private func text(of name: String) -> String? { try? String(contentsOfFile: file(name), encoding: .utf8) }

    /// Does not follow a symbolic link.
    private func type(of name: String) -> FileAttributeType? {
        (try? FileManager.default.attributesOfItem(atPath: file(name)))?[.type] as? FileAttributeType
    }

    private func removeFile(_ name: String) throws {
        if type(of: name) == .typeRegular { try FileManager.default.removeItem(atPath: file(name)) }
    }

    /// Removes what earlier runs have written. A listed folder has a list of its own, and stays if anything else is in it.
    func clear() throws {
        for name in earlierNames {
            try removeFile(name)
            guard type(of: name) == .typeDirectory else { continue }
            try ReportFolder(file(name)).clear()
            rmdir(file(name))
        }
        try removeFile(Self.listName)
    }

    private var earlierNames: [String] {
        guard let list = text(of: Self.listName) else { return unlistedNames }
        return list.split(separator: "\n").map(String.init).filter { !$0.hasPrefix(".") && !$0.contains("/") }
    }

    /// The files that belong to a verdict without a list, as after an upgrade, or in a copy that lacks hidden files.
    private var unlistedNames: [String] {
        guard let verdict = text(of: Self.verdictName), verdict.contains(#""command" : "redlock-chaos "#) else { return [] }
        guard verdict.contains(#""command" : "redlock-chaos test "#) else { return [Self.verdictName, "history.jsonl", "report.html"] }
        let hasData = verdict.contains(#""verdict" : "broken""#) && !verdict.contains(" --storage ")
        return [Self.verdictName, Transcript.fileName] + (hasData ? [ServiceStage.dataFileName] : [])
    }
}
