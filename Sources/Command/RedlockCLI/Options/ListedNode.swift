import ArgumentParser
import Redlock
import RedlockNode

/// A node as an option, a variable or a file lists it, before the settings for all nodes are applied.
struct ListedNode: Sendable {
    /// The logins and TLS options that a file has for this node alone.
    let access: AccessSettings
    /// The URL as it was written, with any password.
    let text: String
    private let url: NodeEndpoint
    /// Where the node is listed. Errors quote no part of a URL, because any part could be the password.
    private let place: String

    init(_ url: String, access: AccessSettings = AccessSettings(), at place: String, isOption: Bool = false) throws {
        self.access = access
        text = url
        self.place = place
        do { self.url = try NodeEndpoint(url) } catch {
            let needsMoreOptions = isOption && (error == .list || error == .severalURLs)
            let reason = needsMoreOptions ? "it has another :// in it: repeat --node for each URL" : "\(error)"
            throw ValidationError("\(place) cannot be used: \(reason)")
        }
    }

    var hasOwnAccess: Bool { access.sides.contains { $0.side.password != nil || $0.side.tls != nil } }

    func endpoint(with access: AccessSettings) throws -> NodeEndpoint {
        do { return try access.applied(to: url) } catch { throw ValidationError("\(place) cannot be used: \(error)") }
    }
}
