import ArgumentParser
import RedisServers
import RedlockCore

/// The choice of the program that a command's servers run.
struct ServerOption: ParsableArguments {
    @Option(
        name: .customLong("server"),
        help: ArgumentHelp("The name or path of the server executable, such as valkey-server.", valueName: "program"))
    var program = RedisServer.Options.defaultProgram

    func validate() throws {
        if program != RedisServer.Options.defaultProgram, (try? Program(program)) == nil {
            throw ValidationError("--server \(Quoting.oneLine(program)) was not found; write the name of a program in PATH, or its path")
        }
    }
}
