import CommandOutput
import Foundation
import RedisServers

/// A PostgreSQL server in a temporary directory, for advisory locks. It stops when this process ends, for any reason.
final class PostgresServer: Sendable {
    /// The directory of the server's Unix socket. The server has no TCP port.
    let directory: String
    private let shell: ChildProcess
    /// The write end of the shell's standard input. Closing it stops the server.
    private let lifeline: FileHandle

    /// The shell stops the server when its input ends. PostgreSQL refuses to run as root, so root starts it as `nobody`,
    /// who may not enter root's own `TMPDIR`.
    private static let script = """
        trap '' HUP INT TERM PIPE
        PATH="$PATH:$(printf '%s:' /usr/lib/postgresql/*/bin)"
        [ "$(id -u)" != 0 ] || export TMPDIR=/tmp
        directory=$(mktemp -d) && cd "$directory" || exit
        as() { "$@"; }
        if [ "$(id -u)" = 0 ]; then
            chown nobody .
            as() { setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups "$@"; }
        fi
        if as initdb -D data -U bench -A trust --no-sync &&
            as pg_ctl start -D data -l log -o "-k '$directory' -c listen_addresses="; then
            echo "$directory" >&3
            read -r end
            as pg_ctl stop -D data -m fast
        fi 3>&1 >/dev/null 2>&1
        cd / && rm -rf "$directory"
        """

    /// Starts the server, and blocks until it is ready. Blocking is harmless, because no measurement runs meanwhile.
    init() throws {
        let input = Pipe()
        let output = Pipe()
        shell = try ChildProcess("/bin/sh", ["-c", Self.script], input: .pipe(input), output: .pipe(output))
        lifeline = input.fileHandleForWriting
        directory = String(decoding: output.fileHandleForReading.availableData, as: UTF8.self).trimmingCharacters(in: .newlines)
        guard !directory.isEmpty else { throw ToolFailure("no PostgreSQL is installed, or it did not start") }
    }

    /// Stops the server, and blocks until its directory is deleted.
    func stop() {
        try? lifeline.close()
        shell.wait()
    }
}
