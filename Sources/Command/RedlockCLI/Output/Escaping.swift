import CommandOutput
import RedlockCore
import RedlockNode

extension Escaping {
    /// What is shown in place of a token for a lock in its cooldown.
    static let cooldown = "cooldown"

    /// A path for an error message, or `setting` if the text may be a secret instead of a path.
    static func path(_ text: String, or setting: String) -> String { System.isEvidentPath(text) ? name(text) : setting }

    /// A prefix of a lock's token that is long enough to recognize it, but too short to release the lock: at most 8
    /// characters, and at most half of the token.
    ///
    /// For the binary tokens of other libraries, up to four bytes are shown in hexadecimal.
    static func token(_ value: [UInt8]) -> String {
        if value == LockValue.shared { return "shared" }
        if Cooldown(value: value) != nil { return cooldown }
        let bytes = LockValue(value).token
        if bytes.isEmpty { return "empty" }
        if bytes.allSatisfy({ (0x21...0x7E).contains($0) }) {
            return String(decoding: bytes.prefix(min(8, bytes.count / 2)), as: UTF8.self) + "…"
        }
        return "0x\(hexadecimal(bytes.prefix(min(4, bytes.count / 2))))…"
    }

    /// A lock's holder for a table cell: the client's name, or the token's prefix if it has no name.
    static func holder(_ value: [UInt8]) -> String {
        LockValue.holderName(in: value).map(name) ?? token(value)
    }

    /// A lock's holder for a sentence: the token's prefix, followed by the client's name if it has one.
    static func holderInFull(_ value: [UInt8]) -> String {
        if value == LockValue.shared { return "clients that share it" }
        return token(value) + (LockValue.holderName(in: value).map { " (\(name($0)))" } ?? "")
    }
}
