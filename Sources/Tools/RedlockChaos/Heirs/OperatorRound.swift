import RedlockSimulation

/// What an operator and the network do to three servers, starting from one primary with two replicas. A seed decides it.
///
/// The moves are drawn independently of each other and of the servers' state, so that no belief about Redis limits which
/// sequences occur. A server refuses those that make no sense.
struct OperatorRound: Equatable {
    static let servers = Array(0..<3)

    enum Move: Equatable, CustomStringConvertible {
        case follow(Int, primary: Int)
        case promote(Int)
        case failOver(Int, to: Int, isForced: Bool)
        case pauseWrites(Int)
        case resumeWrites(Int)
        /// Holds back all bytes between a replica and its primary. Both go on taking the link for up.
        case stallLink(replica: Int)
        case resumeLink(replica: Int)
        case breakLink(replica: Int)
        case save(Int)
        case restart(Int, keepsSnapshot: Bool)
        /// Writes to every primary. A large write overflows a small backlog.
        case write(isLarge: Bool)

        var description: String {
            switch self {
            case .follow(let server, let primary): "\(name(of: server)): REPLICAOF \(name(of: primary))"
            case .promote(let server): "\(name(of: server)): REPLICAOF NO ONE"
            case .failOver(let server, let target, let isForced):
                "\(name(of: server)): FAILOVER TO \(name(of: target))\(isForced ? " FORCE" : "")"
            case .pauseWrites(let server): "\(name(of: server)): CLIENT PAUSE WRITE"
            case .resumeWrites(let server): "\(name(of: server)): CLIENT UNPAUSE"
            case .stallLink(let replica): "\(name(of: replica)): its replication link stalls"
            case .resumeLink(let replica): "\(name(of: replica)): its replication link flows"
            case .breakLink(let replica): "\(name(of: replica)): its replication link breaks"
            case .save(let server): "\(name(of: server)): SAVE"
            case .restart(let server, let keepsSnapshot): "\(name(of: server)): restarts \(keepsSnapshot ? "with its snapshot" : "empty")"
            case .write(let isLarge): "each primary takes a \(isLarge ? "large " : "")write"
            }
        }
    }

    /// The server that is the primary when the round begins.
    let primary: Int
    private(set) var moves: [Move] = []

    init(drawing random: inout PRNG) {
        primary = random.pick(Self.servers)
        for replica in Self.servers where replica != primary {
            if random.chance(1, in: 2) { moves.append(.stallLink(replica: replica)) }
            moves.append(.write(isLarge: random.chance(1, in: 4)))
        }
        for _ in 0..<4 + random.below(7) {
            moves.append(drawMove(&random))
            if random.chance(1, in: 3) { moves.append(.write(isLarge: random.chance(1, in: 4))) }
        }
    }

    static func name(of server: Int) -> String { ["A", "B", "C"][server] }

    private func drawMove(_ random: inout PRNG) -> Move {
        let server = random.pick(Self.servers + [primary, primary])
        let other = random.pick(Self.servers.filter { $0 != server })
        return switch random.below(24) {
        case 0..<8: .follow(server, primary: other)
        case 8..<14: .promote(other)
        case 14..<17: .failOver(server, to: other, isForced: random.chance(1, in: 3))
        case 17: .pauseWrites(server)
        case 18: .resumeWrites(server)
        case 19: .stallLink(replica: other)
        case 20: .resumeLink(replica: other)
        case 21: .breakLink(replica: other)
        case 22: .save(other)
        default: .restart(other, keepsSnapshot: random.chance(2, in: 3))
        }
    }
}
