import Foundation
import RedlockCore

/// The locks that `redlock watch` has read together: all known ones for a sample, or those due for an expiry check (``Tenure``).
struct ReadingBatch: Sendable {
    /// The wall-clock time, for display.
    var date = Date(timeIntervalSince1970: 0)
    var moment: Tenure.Moment = .zero ... .zero
    var isFirst = false
    var locks: [LockReading] = []
    /// The markers of forced releases that were looked for and found, with their ttls.
    var markers: [ForcedRelease: Duration] = [:]
    /// The server process behind each node. Nil for a node that has not answered.
    var runIDs: [String?] = []
}

/// What `redlock watch` finds in each interval: the state of the nodes, and the readings of all locks that it knows.
struct WatchSample: Sendable {
    /// How many of the existing locks the search for keys has found.
    enum Coverage: Sendable {
        /// Nodes that vote, and of which every quorum contains one, were searched from end to end.
        case all
        /// The nodes have more keys than one interval can search.
        case part
        /// A quorum could hold a lock without any node that votes and can be read.
        case blind
    }

    var batch = ReadingBatch()
    /// The state of each node. One that votes is `unseen` if its ACL denies the commands that find and read locks,
    /// which clients do not need.
    var nodes: [NodeRow] = []
    /// How many nodes have refused the connection only because this user lacks a permission.
    var denying = 0
    var coverage = Coverage.part
    /// Whether there are more locks than `--limit` allows to track.
    var isTruncated = false
    /// Whether the search had been through all keys before this sample. If not, a lock that appears for the first time
    /// may have been held all along.
    var knewAllLocks = true
}
