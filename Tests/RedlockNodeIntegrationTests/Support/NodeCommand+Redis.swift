import RedlockCore
import RedlockNode
import RedlockNodeModel

extension NodeCommand {
    /// What a client sends for it.
    ///
    /// - Parameter source: what to send for a script, if not the script itself.
    func arguments(_ source: (LockScript) -> String = \.source) -> [String] {
        func eval(_ script: LockScript, _ key: LockKey, _ isFenced: Bool, _ rest: [String]) -> [String] {
            ["EVAL", source(script), isFenced ? "2" : "1", key.name] + (isFenced ? [key.fenceName] : []) + rest
        }
        func name(_ key: NodeKey) -> String {
            switch key {
            case .lock(let key): key.name
            case .fence(let key): key.fenceName
            case .broken(let key, let value): key.brokenName(of: NodeReply.value(value).text)
            }
        }
        switch self {
        case .setIfAbsent(let key, let token, let ttl): return ["SET", key.name, token.wireForm, "NX", "PX", "\(ttl)"]
        case .setIfEqual(let key, let token, let ttl):
            return ["SET", key.name, token.wireForm, "IFEQ", token.wireForm] + (ttl.map { ["PX", "\($0)"] } ?? ["PXAT", "1"])
        case .acquire(let key, let token, let ttl, let hint, let clamp, let fenceTTL):
            return eval(LockScripts.acquire, key, true, [token.wireForm, "\(ttl)", "\(hint)", "\(clamp)", "\(fenceTTL)"])
        case .raise(let key, let token, let fence, let fenceTTL):
            return eval(LockScripts.raise, key, true, [token.wireForm, "\(fence)", "\(fenceTTL)"])
        case .extend(let key, let token, let ttl, let counter):
            return eval(LockScripts.extend, key, false, [token.wireForm, "\(ttl)"] + (counter.map { ["\($0.ttl)", "\($0.fence)"] } ?? []))
        case .release(let key, let token, let member, let rest):
            return eval(LockScripts.release, key, false, [token.wireForm, member?.wireForm ?? ""] + (rest.map { ["\($0)"] } ?? []))
        case .acquireShared(let key, let token, let ttl):
            return eval(LockScripts.acquireShared, key, false, [token.wireForm, "\(ttl)"])
        case .extendShared(let key, let token, let ttl):
            return eval(LockScripts.extendShared, key, false, [token.wireForm, "\(ttl)"])
        case .releaseShared(let key, let token, let member, let rest):
            return eval(LockScripts.releaseShared, key, false, [token.wireForm, member?.wireForm ?? ""] + (rest.map { ["\($0)"] } ?? []))
        case .enqueue(let key, let turn, let old):
            let kind = (turn.listens ? 1 : 0) + (turn.isShared ? 2 : 0)
            let fence = ["\(turn.hint)", "\(turn.clamp)", "\(turn.fenceTTL)"]
            return eval(
                LockScripts.enqueue, key, false,
                [turn.token.wireForm, "\(turn.ttl)", turn.member.wireForm, "\(turn.since)", old?.wireForm ?? "", "\(kind)"]
                    + fence)
        case .get(let key): return ["GET", name(key)]
        case .pttl(let key): return ["PTTL", name(key)]
        case .delete(let key): return ["DEL", name(key)]
        case .flush: return ["FLUSHALL"]
        case .set(let key, .list, _): return ["RPUSH", name(key), "x"]
        case .set(let key, let value, let ttl):
            return ["SET", name(key), NodeReply.value(value).text] + (ttl.map { ["PX", "\($0)"] } ?? [])
        }
    }
}

extension NodeReply {
    /// As redis-cli prints it when nobody reads along.
    var text: String {
        switch self {
        case .ok: "OK"
        case .null: ""
        case .integer(let value): "\(value)"
        case .value(.token(let token)): token.wireForm
        case .value(.counter(let count)): "\(count)"
        case .value(.text(let text)): text
        case .value(.shared): "redlock.shared"
        case .value(.list), .wrongType: "?"
        }
    }
}

extension RESPValue {
    /// The same for a server's reply. Of several values, only the first.
    var printed: String {
        switch self {
        case .integer(let number): "\(number)"
        case .array(let parts): parts.first?.printed ?? ""
        case .error(let text): text
        default: text ?? ""
        }
    }
}
