import CChild
import Foundation
import RedlockCore

/// Keeps the secrets on a command line out of the process list and out of error messages.
package enum SecretArguments {
    /// Overwrites tokens, and URLs with a login or a query, in the memory that `ps` shows. Copy the arguments first.
    ///
    /// That includes the arguments of a child command, which may be another `redlock`, and hides only its own.
    package static func hideFromProcessList() {
        guard var next = child_own_arguments() else { return }
        var followsTokenOption = false
        while let argument = next.pointee {
            let secret = followsTokenOption ? argument : secret(in: argument)
            followsTokenOption = strcmp(argument, "--token") == 0
            if let secret { memset(secret, Int32(UInt8(ascii: "x")), strlen(secret)) }
            next += 1
        }
    }

    /// Where the part of an argument begins that may be secret.
    private static func secret(in argument: UnsafeMutablePointer<CChar>) -> UnsafeMutablePointer<CChar>? {
        let tokenOption = "--token="
        if strncmp(argument, tokenOption, tokenOption.utf8.count) == 0 { return argument + tokenOption.utf8.count }
        guard let separator = strstr(argument, "://"), strpbrk(separator, "@=") != nil else { return nil }
        return separator + "://".utf8.count
    }

    /// The error for a missing program whose name is a variable assignment; nil for any other name. The value may be a password.
    package static func assignmentFault(ofProgram name: String) -> String? {
        guard name.prefixMatch(of: #/[A-Za-z_]\w*=/#.matchingSemantics(.unicodeScalar)) != nil else { return nil }
        return "the command begins with a variable assignment, which only a shell understands; export the variable instead"
    }

    /// An error message of the argument parser, with the position of each argument in place of its text.
    ///
    /// - Parameter arguments: all arguments, beginning with the program's name.
    package static func removed(from message: String, arguments: [String]) -> String {
        // An argument may equal one of the choices that the message offers.
        let end = message.firstRange(of: "'. Please provide one of ")?.upperBound ?? message.endIndex
        var shown = String(message[..<end])
        let isSubcommand = arguments.dropFirst().first?.wholeMatch(of: /[a-z]{1,12}/) != nil
        // The parser quotes each argument that it repeats.
        for (index, argument) in arguments.enumerated().dropFirst(isSubcommand ? 2 : 1) where shown.utf8.contains(UInt8(ascii: "'")) {
            let value = argument.unicodeScalars.split(separator: "=", maxSplits: 1).last.map { String($0) } ?? ""
            for text in [argument, value] where mustBeHidden(text) {
                shown = shown.replacingBytes(of: "The value '\(text)'", with: "Argument \(index)")
                    .replacingBytes(of: "'\(text)'", with: "\(index)")
            }
        }
        return shown.replacing(#/, but \d+ was specified/#, with: "") + message[end...]
    }

    /// Whether an argument cannot be printed, or is long enough to be a secret and does not look like the name of an option.
    private static func mustBeHidden(_ argument: String) -> Bool {
        let isOptionName = argument.hasPrefix("--") && argument.wholeMatch(of: #/--[a-z]+(-[a-z]+)*/#) != nil
        return argument.utf8.count > 4 && !isOptionName || !argument.unicodeScalars.allSatisfy(\.isVisible)
    }
}
