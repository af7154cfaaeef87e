/// Why a node could not be used, and what to do. Never contains a password or a token.
package struct NodeFault: Error, Hashable, Sendable, CustomStringConvertible {
    package let kind: Kind
    /// What happened, and the fix if there is one. The text continues a sentence that begins with the node's name.
    package let detail: String

    package enum Kind: Hashable, Sendable {
        /// No connection: refused, unresolvable, timed out, or not yet tried.
        case notConnected
        /// One of the two sides refused TLS.
        case tls
        /// The server rejected the user, the password or a command.
        case denied
        /// It does not let this user subscribe to a channel. Only connections that are made for that have this fault.
        case cannotListen
        /// It answers, but not as Redis does.
        case protocolViolation
        /// It is Redis, but cannot serve now: loading, read-only, out of memory or misconfigured.
        case notServing
        /// The connection is up, but nothing comes back.
        case stalled
        /// Too many requests wait for an answer, so no more are sent.
        case overloaded
        /// A command was not answered in time.
        case timedOut
        /// Nobody knows, because this process ran too late to find out.
        case tooBusy
        /// The client was closed.
        case closed
        /// It restarted recently and may have forgotten locks, so its votes are ignored.
        case quarantined
        /// It cannot be a node: a replica, a Sentinel, or a server that is listed twice.
        case unfit
    }

    package init(_ kind: Kind, _ detail: String) {
        self.kind = kind
        self.detail = detail
    }

    static let tooBusy = NodeFault(.tooBusy, "is not connected yet, because this machine is too busy")

    package var description: String { detail }

    /// Makes a server's text safe to show: one line, limited length, and without the arguments that Redis repeats for an unknown
    /// command. They may contain a token or a password.
    package static func safe(_ text: String) -> String {
        let mark = "with args beginning with".unicodeScalars
        // Cuts first, because the server can send megabytes, and this runs on the event loop.
        var shown = text.unicodeScalars.prefix(longestShown + mark.count)
        if let end = shown.indices.first(where: { shown[$0...].starts(with: mark) }) { shown = shown[..<end] }
        var result = String(String.UnicodeScalarView(shown.prefix(longestShown).map { isPrintable($0) ? $0 : " " }))
        while let last = result.last, last == " " || last == "," { result.removeLast() }
        return result
    }

    private static let longestShown = 200

    /// Characters that move a terminal's cursor or reverse the text are not printable.
    private static func isPrintable(_ scalar: Unicode.Scalar) -> Bool {
        if scalar.isASCII { return (0x20..<0x7F).contains(scalar.value) }
        return switch scalar.properties.generalCategory {
        case .control, .format, .lineSeparator, .paragraphSeparator: false
        default: true
        }
    }

    /// The word that an error reply begins with. Redis 6.2 has it further inside if a command of a script failed, as in
    /// `ERR Error running script (call to f_…): @user_script:4: -OOM command not allowed`.
    private static func code(of text: String) -> Substring {
        let first = text.prefix { $0 != " " }
        guard first == "ERR", let inner = text.prefix(2 * longestShown).firstRange(of: ": -")?.upperBound else { return first }
        return text[inner...].prefix { $0 != " " }
    }

    /// Whether a server that answers a lock request like this is not the master any more that it was in the greeting.
    static func endsMastership(_ errorReply: String) -> Bool { ["READONLY", "MASTERDOWN", "LOADING"].contains(code(of: errorReply)) }

    /// Whether an error concerns the whole server, and not only one key or command.
    static func stopsAllWrites(_ errorReply: String) -> Bool {
        endsMastership(errorReply) || ["OOM", "MISCONF", "NOREPLICAS", "BUSY", "CLUSTERDOWN"].contains(code(of: errorReply))
    }

    /// What an error reply means.
    package init(errorReply text: String) {
        let shown = Self.safe(text)
        switch Self.code(of: text) {
        case "LOADING": self.init(.notServing, "is still loading its data (\(shown)); it votes when that is done")
        case "READONLY": self.init(.notServing, "is a read-only replica (\(shown)); use the URL of an independent server")
        case "MASTERDOWN": self.init(.notServing, "is a replica without its master (\(shown)); use the URL of an independent server")
        case "OOM": self.init(.notServing, "is out of memory (\(shown)); raise maxmemory, with maxmemory-policy noeviction")
        case "MISCONF": self.init(.notServing, "refuses writes because it cannot save (\(shown)); check its disk and its log")
        case "NOREPLICAS":
            self.init(
                .notServing,
                "refuses writes because too few replicas follow it (\(shown)); CONFIG SET min-replicas-to-write 0, and write the same to redis.conf"
            )
        case "BUSY": self.init(.notServing, "is busy running a script (\(shown))")
        case "NOAUTH": self.init(.denied, "requires a password (\(shown)); add it to the URL: redis://:PASSWORD@host")
        case "WRONGPASS": self.init(.denied, "does not accept this user and password (\(shown))")
        case "NOPERM":
            self.init(.denied, "does not allow this user a command that locks need (\(shown)); `redlock doctor` prints the missing rights")
        // How a script's own calls are refused, since Redis 7 and before.
        case _ where text.hasPrefix("ERR ACL failure in script") || text.contains("executing the script can't"):
            self.init(.denied, "does not allow this user a command that locks need (\(shown)); `redlock doctor` prints the missing rights")
        case "DENIED":
            self.init(.denied, "is in protected mode (\(shown)); give its default user a password (requirepass)")
        case "ERR" where text.hasPrefix("ERR max number of clients"):
            self.init(.notServing, "has reached its limit of clients (\(shown)); raise maxclients")
        case "COUNTER":
            self.init(
                .notServing,
                "has a fencing counter for this lock that is too large to increase (2^53 or more); lock without fencing, or delete the "
                    + "lock's key redlock.fence:… on every node and let the protected storage accept smaller tokens")
        case "CROSSSLOT":
            self.init(
                .notServing,
                "runs in Cluster mode, which cannot keep a lock beside its fencing counter (\(shown)); set cluster-enabled to no, or lock "
                    + "without fencing tokens")
        case "MOVED", "ASK", "CLUSTERDOWN":
            self.init(.notServing, "is part of a Redis Cluster (\(shown)); Redlock needs independent servers")
        default: self.init(.notServing, "answered with an error (\(shown))")
        }
    }
}
