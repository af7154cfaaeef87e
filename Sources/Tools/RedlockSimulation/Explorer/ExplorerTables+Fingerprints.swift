extension ExplorerTables {
    /// Returns a hash that is equal for all symmetric states, and the number of distinct states that share it.
    ///
    /// The state is hashed under every allowed permutation, and the smallest hash represents them all. Permutations
    /// that tie with it map the state to itself, so dividing by their number gives the count of distinct states.
    mutating func fingerprint(_ state: ExplorerState) -> (bits: UInt64, alike: Int) {
        let clientPermutationCount = symmetry.clients.count
        let nodePermutationCount = symmetry.nodes.count
        let permutationCount = symmetry.count
        for client in 0..<scope.clients { ensureHashes(state.clients[client]) }
        var base = ExplorerSymmetry.spread(UInt64(state.tick) << 16 | UInt64(state.lossesLeft) << 8 | UInt64(state.crashesLeft))
        base = ExplorerSymmetry.spread(base ^ state.highestFence)
        var smallest = UInt64.max
        var ties = 0
        var permutation = 0
        for (places, clients) in symmetry.clients.enumerated() {
            for (order, nodes) in symmetry.nodes.enumerated() {
                var sum = base
                for message in state.messages { sum &+= messageHashes[Int(message) * permutationCount + permutation] }
                for client in 0..<scope.clients {
                    sum &+= clientHashes[state.clients[client] * nodePermutationCount + order] &* Self.places[clients[client]]
                }
                for node in 0..<scope.nodes {
                    sum &+= nodeHashes[state.nodes[node] * clientPermutationCount + places] &* Self.places[4 + nodes[node]]
                }
                if sum < smallest {
                    smallest = sum
                    ties = 1
                } else if sum == smallest {
                    ties += 1
                }
                permutation += 1
            }
        }
        return (ExplorerSymmetry.spread(smallest), permutationCount / ties)
    }

    /// An odd hash multiplier for each position: 0 to 3 for clients, and 4 to 7 for nodes.
    private static let places: [UInt64] = (0..<8).map { ExplorerSymmetry.spread($0 &* 7_919) | 1 }

    mutating func ensureHashes(_ client: Int) {
        let row = client * symmetry.nodes.count
        guard clientHashes[row] == 0 else { return }
        for order in symmetry.nodes.indices {
            let permuted = permuted(client, order)
            clientHashes[row + order] = ExplorerSymmetry.spread(UInt64(permuted) &+ 0x5151_0000_0000)
        }
    }
}
