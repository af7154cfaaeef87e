import ArgumentParser

/// A subcommand that takes any number of positional arguments.
protocol CommandWithList: ParsableCommand {
    var list: [String] { get set }
}

extension RunCommand: CommandWithList {
    var list: [String] {
        get { words }
        set { words = newValue }
    }
}

extension InspectCommand: CommandWithList {
    var list: [String] {
        get { resources }
        set { resources = newValue }
    }
}

extension JobsCommand: CommandWithList {
    var list: [String] {
        get { names }
        set { names = newValue }
    }
}

/// Hides long lists from ArgumentParser, whose time grows with the square of the number of arguments. Pure.
///
/// `redlock run logs -- gzip *.log` can have 50,000 arguments. So a long row of positional arguments is *folded* into one, with NUL
/// between them, which no argument can contain. The subcommand's list is unfolded after parsing.
enum FoldedArguments {
    /// The most arguments that the parser gets. Only a mistake, such as a pattern without quotes, leaves more.
    private static let limit = 1000
    /// How many words at the start of a row stay apart. They may be the subcommand, or the values of options, as in `-wE 5 1`.
    private static let wordsKeptApart = 8

    /// Parses the arguments after the program's name.
    static func parse(_ arguments: [String]) throws -> any ParsableCommand {
        let subcommand = RedlockCommand.subcommand(named: arguments.first)
        let folded = subcommand is any CommandWithList.Type ? fold(arguments) : arguments
        guard folded.count <= limit else {
            throw CommandFailure(ExitStatus.usage, "\(arguments.count) arguments are too many; write a pattern in quotes, as in 'orders/*'")
        }
        let parsed = try RedlockCommand.parseAsRoot(folded)
        guard var command = parsed as? any CommandWithList else { return parsed }
        command.list = command.list.flatMap(unfold)
        return command
    }

    static func fold(_ arguments: [String]) -> [String] {
        var folded: [String] = []
        var rowLength = 0
        var areOptionsOver = false
        for argument in arguments {
            let mayBeOption = !areOptionsOver && argument.utf8.first == UInt8(ascii: "-")
            rowLength = mayBeOption ? 0 : rowLength + 1
            if argument == "--" { areOptionsOver = true }
            if rowLength > wordsKeptApart + 1 {
                folded[folded.count - 1] += "\0" + argument
            } else {
                folded.append(argument)
            }
        }
        return folded
    }

    private static func unfold(_ argument: String) -> [String] {
        argument.utf8.split(separator: 0, omittingEmptySubsequences: false).map { String(decoding: $0, as: UTF8.self) }
    }
}
