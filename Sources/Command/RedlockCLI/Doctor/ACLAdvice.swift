import RedlockCore

/// Words the `ACL SETUSER` commands that give a node's user its missing permissions. Pure.
///
/// A server allows a command only if one set of rules, the user's own or a selector, allows both the command and all of its keys.
/// So for a user with selectors, a pattern alone may change nothing. And a server rejects any pattern that follows `~*` or `&*`.
struct ACLAdvice {
    let node: NodeFacts

    /// The permissions that a rule can grant.
    var missing: [ACLPermission] { node.missing.filter { !$0.isUnknown } }

    var statement: String {
        "\(node.user == nil ? "the user of the client certificate" : "user \(user)") lacks \(Self.text(of: missing.map(\.grant)))"
    }

    var remedy: String {
        if node.isUserReadOnly {
            let advice = "nothing, if this user is meant to be read-only; grant it these rights only if clients log in as this user"
            return node.hasSelectors == true ? "\(advice): \(commands)" : advice
        }
        // Redis splits a line of its ACL file at spaces, and takes quotes and backslashes there literally.
        let aclFile = commands.utf8.contains(UInt8(ascii: "\"")) ? "the ACL file (there without the quoting)" : "the ACL file"
        let prefix = lacks("~*") ? "if the clients have a prefix, give it to doctor too; otherwise " : ""
        let grant = node.onEachServer(
            "\(prefix)\(commands); add the same rights to `user \(user)` in redis.conf or \(aclFile), because a restart undoes the command")
        // An operator who has limited the user on purpose ignores that advice.
        guard let floor = missing.compactMap(\.floorPattern).first else { return grant }
        return
            "\(grant); every user that may lock only some names still needs \(Self.text(of: [floor])), or its fencing tokens can decrease"
    }

    private var user: String { node.user.map { Quoting.redisWord($0.utf8) } ?? "USER" }

    private func lacks(_ grant: String) -> Bool { missing.contains { $0.grant == grant } }

    private var commands: String {
        let untested = lacks("+select") ? node.untestedCommands : []
        let databases = missing.map(\.grant).filter { $0.hasPrefix("db=") }
        var notes =
            (untested.isEmpty ? "" : " (this includes the commands that can't be tried without +select)")
            + (databases.isEmpty ? "" : " (db= replaces the user's list, so add its other databases with commas)")
        if node.hasSelectors == true, databases.isEmpty {
            // The commands come last, so that no quotation mark stands beside a parenthesis.
            let rules = missing.flatMap(\.companions) + untested
            let ordered = rules.filter { !$0.hasPrefix("+") } + rules.filter { $0.hasPrefix("+") }
            return "`ACL SETUSER \(user) (resetchannels \(Self.text(of: ordered)))`\(notes)"
        }
        let companions = node.hasSelectors == nil ? missing.filter(\.isPattern).flatMap(\.companions) : []
        var rules = missing.map(\.grant) + companions + untested
        // A server checks the channel only if it allows one of these commands, and a denial may come from a selector.
        let mayHaveAllChannels = lacks("+publish") && lacks("+subscribe") || companions.contains(ACLProbe.channels)
        if !companions.isEmpty { notes += " (the other rules matter only if the user has selectors)" }
        guard mayHaveAllChannels else { return "`ACL SETUSER \(user) \(Self.text(of: rules))`\(notes)" }
        rules.removeAll { $0 == ACLProbe.channels }
        return "`ACL SETUSER \(user) \(Self.text(of: rules))`\(notes), then `ACL SETUSER \(user) \(ACLProbe.channels)` "
            + "(an error here means that all channels are allowed)"
    }

    /// The rules as arguments, without repetitions, and without the key patterns that `~*` covers.
    private static func text(of rules: [String]) -> String {
        var seen: Set<String> = []
        let needed = rules.filter { seen.insert($0).inserted && ($0 == "~*" || !$0.hasPrefix("~") || !rules.contains("~*")) }
        return needed.map { Quoting.redisWord($0.utf8) }.joined(separator: " ")
    }
}
