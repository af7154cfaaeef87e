/// Why a server may lack locks that are still held, so that its votes are ignored until those have expired.
///
/// Callers see no difference between a plain node's quarantine and a term's pause, so messages call both a pause.
enum PauseCause {
    /// The server is young, and this client has seen no other at its address.
    case start
    case restart
    case unknownUptime
    case newReplicationID
    /// A plain URL has moved to another server while the previous one was still running.
    case rerouting
    case clockStep
    /// Nothing shows that a node that fails over was used before.
    case firstTerm
    case laterTerm
    case eviction
    case flush
    case statisticsReset

    /// - Parameter remark: what follows the fact that the server is paused.
    func symptom(adding remark: String = "") -> Symptom {
        let state = "paused until earlier locks have expired\(remark)"
        var symptom = Symptom(
            "\(event.one) and is \(state)", plural: "\(event.several) and are \(state)", remedy: .wait, setupAdvice: shortcut)
        symptom.prevention = prevention
        return symptom
    }

    private var event: (one: String, several: String) {
        switch self {
        case .start: ("has just started", "have just started")
        case .restart: ("has restarted", "have restarted")
        case .unknownUptime: ("may have just started (its uptime is unknown)", "may have just started (their uptime is unknown)")
        case .newReplicationID: ("may have been a replica", "may have been replicas")
        case .rerouting: ("now routes to another server", "now route to other servers")
        case .clockStep: ("had its clock set forward", "had their clocks set forward")
        case .firstTerm: ("is new or has lost its data,", "are new or have lost their data,")
        case .laterTerm: ("has failed over or restarted,", "have failed over or restarted,")
        case .eviction: ("has evicted keys", "have evicted keys")
        case .flush: ("may have been flushed", "may have been flushed")
        case .statisticsReset: ("may have lost keys (its statistics were reset)", "may have lost keys (their statistics were reset)")
        }
    }

    /// How a server that may be new can do without the pause. `redlock admit` can do harm, so only `doctor` explains it.
    private var shortcut: String? {
        switch self {
        case .start: "for a development server (never in production), add ?throwaway=true to its URL"
        case .firstTerm: "if the node is new, `redlock doctor` shows how to skip the wait"
        case .restart, .unknownUptime, .newReplicationID, .rerouting, .clockStep, .laterTerm, .eviction, .flush, .statisticsReset: nil
        }
    }

    /// How to keep the pause from starting again, for the causes that may recur during the pause.
    private var prevention: String? {
        switch self {
        case .eviction: "stop the evictions, or move the locks to a server with maxmemory-policy noeviction"
        case .flush: "don't run FLUSHALL, FLUSHDB or SWAPDB on the locks' database"
        case .statisticsReset: "avoid CONFIG RESETSTAT on servers that store locks"
        case .start, .restart, .unknownUptime, .newReplicationID, .rerouting, .clockStep, .firstTerm, .laterTerm: nil
        }
    }

    /// The cause in a `NodeFault.detail`.
    var detail: String {
        switch self {
        case .start, .restart: "it was started a short time ago and may have forgotten locks that are still held"
        case .unknownUptime: "its uptime is unknown, so it may have just started and forgotten locks that are still held"
        case .newReplicationID: "its replication id has changed, so it may have been a replica and lost locks that are still held"
        case .rerouting:
            "it now routes to another server, which may be missing locks that are still held; "
                + "if its endpoint follows the primary, add ?failover=20s to its URL, \(SharedSettings.inAllClients)"
        case .clockStep: "its clock was set forward, so it may have ended locks that are still held"
        case .firstTerm: "no client has used it before, or it has lost its data; if it is new, `redlock doctor` shows how to skip the wait"
        case .laterTerm: "it has failed over or restarted, and may be missing locks that are still held"
        case .eviction:
            "it has evicted keys, and may have lost locks that are still held; each eviction starts the pause again, so "
                + "\(NodeFault.cacheAdvice); otherwise set maxmemory-policy to noeviction"
        case .flush:
            "it may have been flushed, and may have lost locks that are still held; keep the locks in a database that is never flushed"
        case .statisticsReset: "its statistics were reset, which may hide an eviction or a flush of locks that are still held"
        }
    }
}
