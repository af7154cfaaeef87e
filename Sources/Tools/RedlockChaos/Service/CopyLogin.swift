/// The ACL user in the URLs of one copy, by which the harness recognizes its connections if they pass no link, as under Sentinel.
struct CopyLogin {
    /// The servers are thrown away, and their default user has no password at all.
    private static let password = "chaos"

    private let user: String

    init(_ copy: Int) { user = "copy-\(copy + 1)" }

    /// The line for redis.conf.
    ///
    /// The user may not run `CLIENT LIST`. Each copy reaches the nodes through its own ports, so our library would conclude from
    /// that list that the other copies use other nodes, and log it. Redis 6 cannot forbid a single subcommand, so the line forbids
    /// `CLIENT` and allows the subcommands that libraries need.
    var configuration: String {
        let allowed = ["setname", "getname", "id", "info", "tracking", "caching"].map { "+client|\($0)" }
        return "user \(user) on >\(Self.password) ~* &* +@all -client \(allowed.joined(separator: " "))"
    }

    /// What the copy's lines in `CLIENT LIST` contain.
    var field: String { " user=\(user) " }

    func added(to url: String) -> String { url.replacing("://", with: "://\(user):\(Self.password)@", maxReplacements: 1) }
}
