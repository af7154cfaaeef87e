import RedlockCore
import RedlockNode

extension NodeWarning {
    /// Whether `run` and `status` show the warning. They are run again and again, so they show only those that a user can
    /// turn off. `doctor` shows all.
    var isShownByCommands: Bool { acceptance != nil || [.eviction, .throwaway, .persistence, .fencing].contains(topic) }
}

extension Deployment {
    /// The warnings that a client with these settings has about `server`, accepted or not.
    func warnings(about server: ServerIdentity) -> [NodeWarning] { Preflight.warnings(about: server, isQuarantined: quarantine != nil) }
}
