import CommandOutput
import Foundation
import Redlock
import RedlockCore

/// All that keeps one job from running again. Neither part depends on the prefix or on a node.
struct StoredJob: Sendable, Equatable {
    let name: String
    var record: JobRecord?
    var cooldown: Cooldown?

    var isEmpty: Bool { record == nil && cooldown == nil }
}

/// The file of `redlock jobs --export`, of which Fixtures/promises/jobs-export.json is a sample.
///
/// Records and cooldowns are strings in their stored form, which every later version reads anyway, and no formatter rounds.
enum JobFile {
    /// The path that stands for standard input or output.
    static let standardStream = "-"
    static let jobLimit = 50_000
    static let byteLimit = 64 << 20
    static let damagedRecordRemedy = "see \"A job does not run\" in the runbook"

    /// The most JSON values in a file. A job has four, and the rest is room for the keys of later versions.
    private static let valueLimit = 20 * jobLimit
    private static let format = "redlock-jobs"
    private static let version = 1

    /// What is wrong with a file, to follow its name.
    struct Fault: Error {
        let text: String

        static let tooLarge = Fault(text: "is over the limit of \(jobLimit) jobs or \(byteLimit >> 20) MiB")
    }

    /// The part that all versions have in common.
    private struct Header: Decodable {
        let format: String
        let version: Int
    }

    private struct Contents: Codable {
        struct Entry: Codable {
            let job: String
            let record, cooldown: String?
        }

        let format: String
        let version: Int
        let jobs: [Entry]
    }

    // MARK: Text

    /// The text is ASCII, so that no change of its encoding or Unicode normalization can rename a job.
    static func text(of jobs: [StoredJob]) throws(Fault) -> String {
        // An import would refuse the whole file.
        if let job = jobs.first(where: { $0.record?.hasLastRevision == true }) {
            throw Fault(text: "was not written, because the record of \(shown(job.name)) is damaged; \(damagedRecordRemedy)")
        }
        let entries = jobs.map { job in
            Contents.Entry(
                job: job.name, record: job.record?.text, cooldown: job.cooldown.map { String(decoding: $0.value, as: UTF8.self) })
        }
        let text = Contents(format: format, version: version, jobs: entries).json(isPretty: true, isASCII: true)
        guard text.utf8.count < byteLimit else { throw .tooLarge }
        return text + "\n"
    }

    /// Parses a whole file, or throws at its first fault.
    ///
    /// - Parameter prefix: the key prefix under which the jobs' names must be valid.
    static func jobs(in data: Data, prefix: String) throws(Fault) -> [StoredJob] {
        guard data.count <= byteLimit else { throw .tooLarge }
        guard !hasTooManyValues(data) else { throw Fault(text: "has more values than any file of `redlock jobs --export`") }
        let header = try header(of: data)
        guard header.version == version else {
            throw Fault(text: "has version \(header.version) of the format; import it with the redlock that wrote it, or a later one")
        }
        guard let entries = try? JSONDecoder().decode(Contents.self, from: data).jobs else { throw damage("its list of jobs is not valid") }
        guard entries.count <= jobLimit else { throw .tooLarge }
        guard !entries.isEmpty else { throw damage("it has no jobs") }
        var names = Set<[UInt8]>()
        return try entries.map { entry throws(Fault) in
            guard names.insert(Array(entry.job.utf8)).inserted else { throw damage("it has \(shown(entry.job)) twice") }
            return try job(entry, prefix: prefix)
        }
    }

    /// Counts the values without parsing them, because `JSONDecoder` needs about 50 bytes of memory for each.
    private static func hasTooManyValues(_ data: Data) -> Bool {
        var count = 0
        var isInString = false
        var isEscaped = false
        // Without its zeros, the ASCII of an export is the same in UTF-16.
        for byte in data where byte != 0 {
            switch Unicode.Scalar(byte) {
            case _ where isEscaped: isEscaped = false
            case "\\": isEscaped = true
            case "\"": isInString.toggle()
            case ",", "[", "{": if !isInString { count += 1 }
            default: break
            }
            if count > valueLimit { return true }
        }
        return false
    }

    private static func job(_ entry: Contents.Entry, prefix: String) throws(Fault) -> StoredJob {
        let key = LockKey(prefix + entry.job)
        guard !entry.job.isEmpty, !key.isReserved, key.name.utf8.count <= LockKey.byteLimit else {
            throw Fault(text: "has the job \"\(shown(entry.job))\", but no lock can have that name under this prefix")
        }
        let record = entry.record.flatMap(JobRecord.init(text:))
        let cooldown = entry.cooldown.flatMap { Cooldown(value: Array($0.utf8)) }
        let job = StoredJob(name: entry.job, record: record, cooldown: cooldown)
        let isParsed = (record == nil) == (entry.record == nil) && (cooldown == nil) == (entry.cooldown == nil)
        guard isParsed, !job.isEmpty, record?.hasLastRevision != true else {
            throw damage("the record or cooldown of \(shown(entry.job)) is not valid")
        }
        return job
    }

    /// The decoder's error is never quoted, because it may repeat a secret from a file that isn't an export.
    private static func header(of data: Data) throws(Fault) -> Header {
        guard !data.isEmpty else { throw Fault(text: "is empty; export the jobs again") }
        var header: Header?
        do {
            header = try JSONDecoder().decode(Header.self, from: data)
        } catch DecodingError.dataCorrupted {
            throw Fault(text: "is not valid JSON, so it is cut short or was not written by `redlock jobs --export`; export the jobs again")
        } catch {
            header = nil
        }
        guard let header, header.format == format else { throw Fault(text: "was not written by `redlock jobs --export`") }
        return header
    }

    private static func damage(_ detail: String) -> Fault { Fault(text: "is damaged: \(detail); export the jobs again") }

    private static func shown(_ name: String) -> String { Escaping.name(String(name.unicodeScalars.prefix(100))) }

    // MARK: Files

    /// Reads a file or a stream, but no further than is needed to see that it is too large.
    static func read(from path: String) throws(Fault) -> Data {
        do {
            return try path == standardStream ? InputFile.read(.standardInput, limit: byteLimit) : InputFile.read(path, limit: byteLimit)
        } catch {
            throw systemFault("read", code: error.code)
        }
    }

    /// Replaces a file in one step, so that a failure leaves it as it was. The file keeps its mode.
    ///
    /// What cannot be replaced is overwritten: a device, a pipe, a file that is mounted into a container, or one in a
    /// read-only folder.
    static func write(_ text: String, to path: String) throws(Fault) {
        var old = stat()
        let exists = stat(path, &old) == 0
        if exists, old.st_mode & S_IFMT != S_IFREG { return try overwrite(path, with: text) }

        let target = URL(filePath: path).resolvingSymlinksInPath()
        let draft = target.deletingLastPathComponent().appending(path: ".redlock-\(UUID().uuidString)").path
        let descriptor = open(draft, O_WRONLY | O_CREAT | O_EXCL, exists ? 0o600 : 0o666)
        guard descriptor >= 0 else {
            guard exists, errno == EACCES || errno == EROFS else { throw systemFault("written") }
            return try overwrite(path, with: text)
        }
        defer { close(descriptor) }
        defer { unlink(draft) }
        if exists {
            // These may fail: only root can give a file away, and some file systems have no modes.
            _ = fchown(descriptor, old.st_uid, old.st_gid)
            _ = fchmod(descriptor, old.st_mode & 0o777)
        }
        try write(text, toDescriptor: descriptor)
        guard fsync(descriptor) == 0 else { throw systemFault("written") }
        if rename(draft, target.path) == 0 { return }
        guard errno == EBUSY else { throw systemFault("written") }
        try overwrite(path, with: text)
    }

    private static func overwrite(_ path: String, with text: String) throws(Fault) {
        let descriptor = open(path, O_WRONLY | O_TRUNC)
        guard descriptor >= 0 else { throw systemFault("written") }
        defer { close(descriptor) }
        try write(text, toDescriptor: descriptor)
    }

    private static func write(_ text: String, toDescriptor descriptor: Int32) throws(Fault) {
        do { try FileHandle(fileDescriptor: descriptor).write(contentsOf: Data(text.utf8)) } catch {
            throw systemFault("written", code: error.systemCode)
        }
    }

    private static func systemFault(_ verb: String, code: Int32 = errno) -> Fault {
        Fault(text: "cannot be \(verb): \(String(cString: strerror(code)))")
    }
}
