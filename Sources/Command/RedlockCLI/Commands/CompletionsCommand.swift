import ArgumentParser

struct CompletionsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "completions",
        abstract: "Print a shell completion script.",
        usage: "redlock completions (bash | zsh | fish)",
        discussion: """
            For zsh, save the script as _redlock, in a directory that is added to $fpath before compinit runs.

            EXAMPLES
              redlock completions bash >~/.local/share/bash-completion/completions/redlock
              redlock completions fish >~/.config/fish/completions/redlock.fish

            EXIT STATUS
              0   success                        74  the output could not be written
              64  usage error
            """)

    enum Shell: String, ExpressibleByArgument, CaseIterable {
        case bash, zsh, fish
    }

    @Argument(help: ArgumentHelp("The shell that you use.", valueName: "shell"))
    var shell: Shell

    func run() throws {
        try StandardOutput.write([
            RedlockCommand.completionScript(for: CompletionShell(rawValue: shell.rawValue) ?? .bash)
        ])
    }
}
