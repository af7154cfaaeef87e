import CommandOutput
import Foundation
import RedlockCore

/// A folder for reports, which may also have a user's own files.
///
/// A name cannot tell whose a file is: a user may have a `report.html` too. So the harness adds each name to a list in the folder
/// before it writes the file, and removes or replaces only what is listed. Once a file is complete, the list also gets its size and
/// time, because a user may write over it later. A line of the list is `NAME` or `NAME/STAMP`, and the last line for a name counts.
struct ReportFolder: Sendable {
    static let verdictName = "verdict.json"
    private static let listName = ".redlock-chaos-files"

    let path: String

    init(_ path: String) { self.path = path }

    /// The system's words for a file error. Foundation's own description is often only an error number.
    static func cause(of error: any Error) -> String {
        if let failure = error as? ToolFailure { return failure.description }
        let underlying = ((error as? CocoaError)?.underlying ?? error) as NSError
        guard underlying.domain == NSPOSIXErrorDomain else { return error.localizedDescription }
        return String(cString: strerror(Int32(truncatingIfNeeded: underlying.code)))
    }

    /// The error for a folder in which the harness cannot work.
    func failure(_ error: any Error) -> ToolFailure {
        ToolFailure("the folder \(Quoting.oneLine(path)) cannot be used: \(Self.cause(of: error)); choose another with --report")
    }

    /// Creates the folder, and removes what earlier runs have written there.
    ///
    /// - Parameter isNeeded: whether the run may write a file of this name. If a user has one, the run must not begin.
    func prepare(needing isNeeded: (String) -> Bool = { _ in false }) throws(ToolFailure) {
        do {
            try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
            try clear()
            try refuseUsersFile(Self.listName)
            try Data().write(to: URL(filePath: file(Self.listName)))
        } catch {
            throw failure(error)
        }
        try refuseUsersFiles(where: isNeeded)
    }

    /// Throws if a user's file has a name that a run needs. The folder need not exist.
    func refuseUsersFiles(where isNeeded: (String) -> Bool) throws(ToolFailure) {
        for name in ((try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []).sorted() where isNeeded(name) {
            do { try refuseUsersFile(name) } catch { throw failure(error) }
        }
    }

    /// Whether the harness has written a file of this name, and nobody has changed it since.
    func has(_ name: String) -> Bool { stamps[name].map { isFile(name, stamped: $0) } ?? false }

    /// Lists a file as the harness's own, and returns its path, at which there is then no file. Throws if a user's file is there.
    @discardableResult func claim(_ name: String) throws(ToolFailure) -> String {
        try refuseUsersFile(name)
        list(name, as: .typeRegular)
        try? removeFile(name)
        return file(name)
    }

    /// A write would follow a symbolic link, and replace its target.
    private func refuseUsersFile(_ name: String) throws(ToolFailure) {
        guard [.typeRegular, .typeSymbolicLink].contains(type(of: name)), !has(name) else { return }
        throw ToolFailure("it has a file \(name) that the harness has not written")
    }

    /// Lists a folder within this one, without creating it.
    func claimFolder(_ name: String) -> ReportFolder {
        list(name, as: .typeDirectory)
        return ReportFolder(file(name))
    }

    /// Writes a whole file, or leaves none.
    func write(_ data: Data, to name: String) throws {
        let path = try claim(name)
        do { try data.write(to: URL(filePath: path)) } catch {
            try? removeFile(name)
            throw error
        }
        seal(name)
    }

    /// Records that the claimed files are complete, in the listed folders too. Nothing may write to them afterwards.
    func seal() {
        for (name, stamp) in stamps where stamp.isEmpty {
            if type(of: name) == .typeDirectory { ReportFolder(file(name)).seal() } else { seal(name) }
        }
    }

    private func seal(_ name: String) {
        if let stamp = stamp(of: name) { addToList("\(name)/\(stamp)") }
    }

    /// The size and the time of a regular file. The time is in whole seconds, because the archives of CI caches keep no more.
    private func stamp(of name: String) -> String? {
        guard type(of: name) == .typeRegular, let attributes = try? FileManager.default.attributesOfItem(atPath: file(name)),
            let size = attributes[.size] as? UInt64, let date = attributes[.modificationDate] as? Date
        else { return nil }
        return "\(size) \(Int64(date.timeIntervalSince1970))"
    }

    private func isFile(_ name: String, stamped listed: String) -> Bool { stamp(of: name).map { listed.isEmpty || $0 == listed } ?? false }

    private func file(_ name: String) -> String { "\(path)/\(name)" }

    /// Leaves out a name that something of another type has taken, because that is the user's.
    private func list(_ name: String, as expected: FileAttributeType) {
        if type(of: name) ?? expected == expected { addToList(name) }
    }

    private func addToList(_ line: String) {
        let list = open(file(Self.listName), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o666)
        // Without its line, a file only outlives the next run.
        if list >= 0 { try? FileHandle(fileDescriptor: list, closeOnDealloc: true).write(contentsOf: Data("\(line)\n".utf8)) }
    }

    /// Does not follow a symbolic link.
    private func type(of name: String) -> FileAttributeType? {
        (try? FileManager.default.attributesOfItem(atPath: file(name)))?[.type] as? FileAttributeType
    }

    private func removeFile(_ name: String) throws {
        if type(of: name) == .typeRegular { try FileManager.default.removeItem(atPath: file(name)) }
    }

    /// Removes what earlier runs have written. A listed folder has a list of its own, and stays if anything else is in it.
    func clear() throws {
        for (name, stamp) in stamps {
            if isFile(name, stamped: stamp) { try removeFile(name) }
            guard type(of: name) == .typeDirectory else { continue }
            try ReportFolder(file(name)).clear()
            rmdir(file(name))
        }
        try removeFile(Self.listName)
    }

    /// The stamp of each listed name. It is empty for a folder, and for a file that is not complete.
    private var stamps: [String: String] {
        let list = (try? String(contentsOfFile: file(Self.listName), encoding: .utf8)) ?? ""
        return list.split(separator: "\n").reduce(into: [:]) { stamps, line in
            let name = line.prefix { $0 != "/" }
            if !name.isEmpty, !name.hasPrefix(".") { stamps[String(name)] = String(line.dropFirst(name.count + 1)) }
        }
    }
}
