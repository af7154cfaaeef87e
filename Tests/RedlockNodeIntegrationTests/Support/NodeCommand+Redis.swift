import RedlockCore
import RedlockNode
import RedlockNodeModel

extension NodeCommand {
    /// The arguments with which a real server executes this command.
    ///
    /// - Parameter source: returns the Lua text to send for a script, so that a test can alter it.
    func arguments(_ source: (LockScript) -> String = \.source) -> [String] {
        func eval(_ script: LockScript, _ key: LockKey, _ isFenced: Bool, _ rest: [String]) -> [String] {
            ["EVAL", source(script), isFenced ? "2" : "1", key.name] + (isFenced ? [key.fenceName] : []) + rest
        }
        func name(_ key: NodeKey) -> String {
            switch key {
            case .lock(let key): key.name
            case .fence(let key): key.fenceName
            case .broken(let key, let value): key.forcedReleaseName(of: NodeReply.value(value).text)
            }
        }
        switch self {
        case .setIfAbsent(let key, let token, let ttl): return ["SET", key.name, token.wireForm, "NX", "PX", "\(ttl)"]
        case .setIfEqual(let key, let token, let ttl):
            return ["SET", key.name, token.wireForm, "IFEQ", token.wireForm] + (ttl.map { ["PX", "\($0)"] } ?? ["PXAT", "1"])
        case .acquire(let key, let token, let ttl, let hint, let clamp, let fenceTTL, let floor):
            let fence = ["\(hint)", floor?.fenceName ?? "", "\(clamp)", "\(fenceTTL)"]
            return eval(LockScripts.acquire, key, true, [token.wireForm, "\(ttl)"] + fence)
        case .raise(let key, let token, let fence, let fenceTTL):
            return eval(LockScripts.raise, key, true, [token.wireForm, "\(fence)", "\(fenceTTL)"])
        case .extend(let key, let token, let ttl, let counter):
            return eval(LockScripts.extend, key, false, [token.wireForm, "\(ttl)"] + (counter.map { ["\($0.ttl)", "\($0.fence)"] } ?? []))
        case .coolDownIfEqual(let key, let token, let ttl, let cooldown):
            return ["SET", key.name, cooldown, "IFEQ", token.wireForm, "PX", "\(ttl)"]
        case .release(let key, let token, let member, let rest, let cooldown):
            let hold = rest.map { ["\($0)", cooldown] } ?? []
            return eval(LockScripts.release, key, false, [token.wireForm, member?.wireForm ?? ""] + hold)
        case .acquireShared(let key, let token, let ttl):
            return eval(LockScripts.acquireShared, key, false, [token.wireForm, "\(ttl)"])
        case .extendShared(let key, let token, let ttl):
            return eval(LockScripts.extendShared, key, false, [token.wireForm, "\(ttl)"])
        case .releaseShared(let key, let token, let member, let rest):
            return eval(LockScripts.releaseShared, key, false, [token.wireForm, member?.wireForm ?? ""] + (rest.map { ["\($0)"] } ?? []))
        case .enqueue(let key, let request, let old):
            let kind = request.isShared ? (request.listens ? 3 : 2) : (request.listens ? 5 : 0)
            let fence = ["\(request.hint)", "\(request.clamp)", "\(request.fenceTTL)", request.floor?.fenceName].compactMap(\.self)
            return eval(
                LockScripts.enqueue, key, false,
                [request.token.wireForm, "\(request.ttl)", request.member.wireForm, "\(request.since)", old?.wireForm ?? "", "\(kind)"]
                    + fence)
        case .sweep(let sweep):
            let numbers = [sweep.hint, sweep.lead, sweep.fenceTTL].map { "\($0)" }
            return ["EVAL", source(LockScripts.sweep), "1", sweep.floor.fenceName] + numbers + sweep.locks.map(\.name)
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
    /// The reply as redis-cli prints it when its output is not a terminal.
    var text: String {
        switch self {
        case .ok: "OK"
        case .null: ""
        case .integer(let value): "\(value)"
        case .value(.token(let token)): token.wireForm
        case .value(.counter(let count)): "\(count)"
        case .value(.text(let text)), .value(.cooldown(_, let text)): text
        case .value(.shared): "redlock.shared"
        case .value(.list), .wrongType: "?"
        }
    }
}

extension RESPValue {
    /// A real server's reply in the format of `NodeReply.text`. Of an array, only the first element is kept.
    var printed: String {
        switch self {
        case .integer(let number): "\(number)"
        case .array(let parts): parts.first?.printed ?? ""
        case .error(let text): text
        default: text ?? ""
        }
    }
}
