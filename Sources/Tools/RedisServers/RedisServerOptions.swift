import RedlockCore

extension RedisServer {
    /// The settings of a test server. By default, the server persists nothing and needs no authentication.
    package struct Options: Sendable {
        /// The password of ``username``, or of the default user.
        package var password: String?
        /// An ACL user with all permissions that replaces the default user, or nil to keep the default user.
        package var username: String?
        /// The server's certificate. With one, the server accepts only TLS on its port.
        package var tls: Certificate?
        /// Whether the server syncs every write to an append-only file, and so keeps its data when it is killed.
        ///
        /// The default is false, because losing all data is the harder case for a lock.
        package var appendonly: Bool
        /// Additional lines for redis.conf. They come last, so they override the other settings.
        package var extra: [String]
        /// Environment variables for the server, for example to load a library that fakes the time.
        package var variables: [String: String]
        /// The server's program, such as `valkey-server`: a name in `PATH`, or a path.
        package var program: String

        package static let defaultProgram = "redis-server"

        package init(
            password: String? = nil, username: String? = nil, tls: Certificate? = nil, appendonly: Bool = false, extra: [String] = [],
            variables: [String: String] = [:], program: String = Self.defaultProgram
        ) {
            self.password = password
            self.username = username
            self.tls = tls
            self.appendonly = appendonly
            self.extra = extra
            self.variables = variables
            self.program = program
        }
    }
}

extension RedisServer.Options {
    /// The arguments of the `AUTH` command for this server, or none if the server has no password.
    var authArguments: [String] {
        guard let password else { return [] }
        guard let username else { return [password] }
        return [username, password]
    }

    /// These options, with what a Cluster node needs to start on the installed server.
    ///
    /// Redis 8.12 refuses a Cluster bus without TLS unless a setting allows it, which Valkey and most older versions reject.
    /// The bus listens only on the server's loopback address. cluster.sh has the same rule.
    func allowingClusterBus() async throws -> Self {
        guard extra.contains("cluster-enabled yes") else { return self }
        let banner = try await Program(program).run(["--version"], seconds: 60)
        guard let match = banner.firstMatch(of: /Redis server v=(\d+)\.(\d+)/) else { return self }
        let version = (Int(match.1) ?? 0, Int(match.2) ?? 0)
        // The release candidates of 8.12 are numbered 8.11.
        return version >= (8, 11) ? prepending(["cluster-bus-port-protected-mode no"]) : self
    }

    /// The text of the server's redis.conf. Passwords go into this file, because every user can see a command line.
    func configuration(port: Int, in directory: TemporaryDirectory) -> String {
        var lines = [
            "bind 127.0.0.1", "daemonize no", "supervised no", "save \"\"", "dir \(quoted(directory.file("data")))",
            "unixsocket \(quoted(directory.file("redis.sock")))", "unixsocketperm 700", "port \(tls == nil ? port : 0)",
            // Starts the synchronization of a replica immediately, instead of after the default 5 s.
            "repl-diskless-sync-delay 0",
        ]
        if let tls {
            lines += [
                "tls-port \(port)", "tls-cert-file \(quoted(tls.certificatePath))", "tls-key-file \(quoted(tls.keyPath))",
                "tls-ca-cert-file \(quoted(tls.authorityPath))", "tls-auth-clients no",
            ]
        }
        if let password, let username {
            lines += ["user default off", "user \(quoted(username)) on \(quoted(">" + password)) ~* &* +@all"]
        } else if let password {
            lines += ["requirepass \(quoted(password))"]
        }
        if appendonly { lines += ["appendonly yes", "appendfsync always"] }
        return (lines + extra).map { $0 + "\n" }.joined()
    }

    private func quoted(_ value: String) -> String { Quoting.redisWord(value.utf8) }
}
