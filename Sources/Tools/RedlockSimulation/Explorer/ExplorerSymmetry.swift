/// The renumberings of clients and nodes that do not change a scope's behaviour. The explorer counts states that differ
/// only by such a renumbering as one.
struct ExplorerSymmetry {
    /// The allowed permutations of the clients. Element `i` of a permutation is the new index of client `i`.
    let clients: [[Int]]
    let nodes: [[Int]]

    var count: Int { clients.count * nodes.count }

    init(_ scope: ExplorerScope) {
        guard scope.usesSymmetry else {
            clients = [Array(0..<scope.clients)]
            nodes = [Array(0..<scope.nodes)]
            return
        }
        clients = Self.permutations(of: Array(0..<scope.clients)).filter { places in
            // Queued clients differ by their queue positions, and the writer differs from the readers.
            if scope.queues { return places == Array(0..<scope.clients) }
            return !scope.shares || places[0] == 0
        }
        // Nodes with different clocks cannot be exchanged.
        nodes = Self.permutations(of: Array(0..<scope.nodes)).filter { places in
            places.enumerated().allSatisfy { scope.skew[$0.offset] == scope.skew[$0.element] }
        }
    }

    private static func permutations(of elements: [Int]) -> [[Int]] {
        guard elements.count > 1 else { return [elements] }
        return elements.indices.flatMap { index -> [[Int]] in
            var rest = elements
            let first = rest.remove(at: index)
            return permutations(of: rest).map { [first] + $0 }
        }
    }

    /// Mixes a value over all 64 bits, with the finalizer of SplitMix64.
    static func spread(_ value: UInt64) -> UInt64 {
        var z = value &+ 0x9E37_79B9_7F4A_7C15
        z = (z ^ (z >> 30)) &* 0xBF58_476D_1CE4_E5B9
        z = (z ^ (z >> 27)) &* 0x94D0_49BB_1331_11EB
        return z ^ (z >> 31)
    }
}
