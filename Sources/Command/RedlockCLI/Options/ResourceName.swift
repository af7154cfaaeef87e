import ArgumentParser
import CommandOutput
import Foundation
import RedlockCore
import RedlockNode

/// Validation of the lock names and patterns on the command line.
enum ResourceName {
    /// Rejects a name that ends with a line break. `$(cat name.txt)` keeps the `\r` of a Windows file, which would name
    /// a different lock.
    ///
    /// The name is not trimmed, because library clients use names verbatim. They may hold such a lock, so `inspect` and
    /// `release` accept it.
    static func refuseLineEnd(_ resource: String) throws {
        try require(
            resource.last?.isNewline != true,
            "the name \(Escaping.name(resource)) ends with a line end, so it is another lock than without it; remove it, for example with "
                + "tr -d '\\r\\n'")
    }

    /// The most bytes that the value of REDLOCK_RESOURCE can have. Linux refuses to start a program if one entry of its environment,
    /// with its name and its final NUL, exceeds 32 pages. macOS limits only the sum with the arguments, where the names have fitted.
    static var variableByteLimit: Int {
        #if os(Linux)
        32 * sysconf(Int32(_SC_PAGESIZE)) - "REDLOCK_RESOURCE=\0".utf8.count
        #else
        .max
        #endif
    }

    /// Rejects names that `redlock run` could not pass to its command.
    static func requireRoomInEnvironment(for resources: [String]) throws {
        let size = resources.joined(separator: "\n").utf8.count
        try require(
            size <= variableByteLimit,
            "the names have \(size) bytes with the line breaks between them, and REDLOCK_RESOURCE can pass at most "
                + "\(variableByteLimit) to the command; use fewer or shorter names")
    }

    /// Validates a lock name together with its key prefix. Spaces, newlines and control characters are allowed.
    static func validate(_ resource: String, prefix: String) throws {
        try require(!resource.isEmpty, "the resource has no name; give it one, for example orders/42")
        try refuseURL(resource)
        let key = LockKey(prefix + resource)
        try require(
            key.name.utf8.count <= LockKey.byteLimit,
            "the key has \(key.name.utf8.count) bytes; at most \(LockKey.byteLimit) are allowed; use a hash of the name"
        )
        try require(!key.isReserved, LockKey.reservedNameMessage)
    }

    /// Whether `redlock list` would take the name for a pattern.
    static func looksLikePattern(_ name: String) -> Bool { name.unicodeScalars.contains { "*?[".unicodeScalars.contains($0) } }

    /// Whether a pattern was probably meant. Names often have question marks and brackets, but hardly ever an asterisk.
    static func suggestsPattern(_ name: String) -> Bool { name.unicodeScalars.contains("*") }

    /// The advice for an empty listing whose pattern may be the name of a semaphore. Nil for a pattern with wildcards.
    static func semaphoreHint(forPattern pattern: String) -> String? {
        looksLikePattern(pattern) ? nil : "for a semaphore, write \(Escaping.argument(pattern + "#*"))"
    }

    static func validate(pattern: String) throws {
        try refuseURL(pattern)
        try require(
            (1...LockKey.byteLimit).contains(pattern.utf8.count),
            "the pattern has \(pattern.utf8.count) bytes; write for example 'orders/*', or leave it out for all")
    }

    /// Rejects a lock name that is a node URL. In `--node U1 U2 U3`, the last two URLs would be parsed as lock
    /// names, and the lock would use only one node.
    ///
    /// The message omits the URL, which may contain a password.
    private static func refuseURL(_ name: String) throws {
        let scheme = name.firstRange(of: "://").map { name[..<$0.lowerBound].lowercased() }
        try require(
            scheme.flatMap(NodeEndpoint.Scheme.init) == nil,
            "the URL of a node stands where the name of a lock belongs; write --node before each URL")
    }
}
