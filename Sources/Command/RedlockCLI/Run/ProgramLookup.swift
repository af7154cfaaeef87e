import CommandOutput
import Foundation

/// Searches PATH for a command as a shell does, so that a wrong name is reported before the lock is acquired.
enum ProgramLookup {
    /// Returns the path of the executable. Paths are bytes, because file names need not be UTF-8.
    static func find(_ command: [UInt8]) throws(CommandFailure) -> [UInt8] {
        guard !command.isEmpty else { throw CommandFailure(ExitStatus.notFound, "the command has no name") }
        // The fallback is the default of execvp.
        let path = getenv("PATH").map { Array(cString: $0) } ?? Array("/bin:/usr/bin".utf8)
        let isPath = command.contains(UInt8(ascii: "/"))
        let directories = path.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
        let candidates =
            isPath
            ? [command] : directories.map { ($0.isEmpty ? Array(".".utf8) : Array($0)) + Array("/".utf8) + command }
        var failure = CommandFailure(ExitStatus.notFound, "\(shown(command)): command not found")
        for candidate in candidates {
            guard let code = fault(of: candidate) else { return candidate }
            // Remember the error but keep searching: a later directory may have an executable file.
            if isPath || ![ENOENT, ENOTDIR].contains(code) { failure = Self.failure(candidate, code) }
        }
        throw SecretArguments.assignmentFault(ofProgram: Escaping.text(command)).map { CommandFailure(ExitStatus.notFound, $0) } ?? failure
    }

    /// The errno value that explains why the path cannot be executed, or nil if it can.
    private static func fault(of path: [UInt8]) -> Int32? {
        let file = path.map(CChar.init(bitPattern:)) + [0]
        var info = stat()
        guard stat(file, &info) == 0 else { return errno }
        if info.st_mode & S_IFMT == S_IFDIR { return EISDIR }
        return access(file, X_OK) == 0 ? nil : errno
    }

    private static func shown(_ path: [UInt8]) -> String { Escaping.name(Escaping.text(path)) }

    /// The failure for an errno value, with the shell's exit status: 127 if the file is missing, and otherwise 126.
    static func failure(_ command: [UInt8], _ code: Int32) -> CommandFailure {
        CommandFailure(
            [ENOENT, ENOTDIR].contains(code) ? ExitStatus.notFound : ExitStatus.cannotRun,
            "\(shown(command)): \(String(cString: strerror(code)))")
    }
}
