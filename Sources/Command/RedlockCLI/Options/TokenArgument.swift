import Foundation
import RedlockCore

/// Reads the ownership token for `redlock release`. The token is a secret, so no message prints it.
enum TokenArgument {
    /// The environment variable that supplies the token if `--token` is absent.
    static let variable = "REDLOCK_TOKEN"
    private static let byteLimit = 4096

    /// The token from `--token` (`-` means standard input) or else from the environment. Nil if neither is set.
    static func read(option: String?) throws -> [UInt8]? {
        let token: [UInt8]
        let source: String
        if option == "-" {
            token = standardInput()
            source = "standard input"
        } else if let option {
            token = Array(option.utf8)
            source = "--token"
        } else if let value = getenv(variable) {
            token = Array(cString: value)
            source = variable
        } else {
            return nil
        }
        try require(!token.isEmpty, "the token in \(source) is empty")
        try require(
            token.count <= byteLimit, "the token in \(source) has more than \(byteLimit) bytes, so it is not a token")
        try require(
            !token.suffix(3).elementsEqual("…".utf8),
            "the token in \(source) is only the beginning, as inspect shows it; get all of it from the holder, or use --force"
        )
        try require(
            token != LockValue.shared,
            "the token in \(source) is redlock.shared, which every lock in shared mode has, so it belongs to no client; "
                + "get the token of one holder, or take the lock from all of them with --force")
        return token
    }

    /// Reads standard input and drops the final line break. On a terminal, it prompts for one line without echo.
    private static func standardInput() -> [UInt8] {
        if isatty(0) == 1 { return getpass("token: ").map { Array(cString: $0) } ?? [] }
        var bytes = Array((try? FileHandle.standardInput.read(upToCount: byteLimit + 3)) ?? Data())
        if bytes.last == UInt8(ascii: "\n") { bytes.removeLast() }
        if bytes.last == UInt8(ascii: "\r") { bytes.removeLast() }
        return bytes
    }
}
