import RedlockCore
import RedlockNode

/// Tests whether a user may use the key in which clients record evictions and flushes. Clients ignore a marker that they can't write.
struct IntactMarkerProbe {
    let key: String
    /// The clients' own compare-and-set, with a value that no marker has, so that it changes nothing.
    let write: [[[UInt8]]]

    init(prefix: String, usesScripts: Bool) {
        key = "\(prefix)\(LockKey.intactMarkerName)"
        let value = Array("probe".utf8)
        write = LockScripts.commands(replacing: value, with: value, in: Array(key.utf8), usesScripts: usesScripts)
    }

    func isDenied(on node: ConnectedNode) async throws(NodeFault) -> Bool { try await node.replies(to: write).contains(where: \.isDenial) }
}
