/// What each witness says about the primary of one node. A pure value.
package struct WitnessSurvey: Sendable {
    /// One answer for each listed host, in the order of the URL.
    package let answers: [WitnessAnswer]
    /// The hosts at which several witnesses have answered, as behind a load balancer, with the number of them.
    package let sharedHosts: [(host: NodeEndpoint.Address, witnesses: Int)]

    /// - Parameter rounds: the answers of all hosts, for each time that they were asked.
    package init(rounds: [[WitnessAnswer]] = []) {
        let answers = rounds.first ?? []
        self.answers = answers
        sharedHosts = answers.indices.compactMap { index in
            let ids = Set(rounds.compactMap { $0[index].report?.witnessID })
            return ids.count > 1 ? (answers[index].witness, ids.count) : nil
        }
    }

    /// How many witnesses must agree.
    package var majority: Int { answers.count / 2 + 1 }

    /// The primary that a majority names, if there is one.
    package var primary: NamedPrimary? {
        let named = answers.compactMap(\.report?.primary)
        return named.first { primary in named.count(where: primary.agrees) >= majority }
    }

    /// The answers that do not name `primary`. All of them if there is no majority.
    package var dissent: [WitnessAnswer] { answers.filter { !agrees($0) } }

    /// How many more witnesses may fail before the majority is lost.
    package var spare: Int { answers.count - dissent.count - majority }

    /// Says which witnesses are silent or name another primary. Nil unless there are some, and the others still are a majority.
    package func shortage(of noun: String) -> String? {
        let dissent = dissent
        guard primary != nil, !dissent.isEmpty else { return nil }
        let statements = dissent.map { "\($0.witness.text) \($0.statement)" }
        return "\(dissent.count) of its \(answers.count) listed \(noun) \(dissent.count == 1 ? "does" : "do") not report the primary, "
            + "so \(spare == 0 ? "no" : "only \(spare)") more may fail: \(statements.joined(separator: "; "))"
    }

    package func agrees(_ answer: WitnessAnswer) -> Bool {
        guard let primary, let report = answer.report else { return false }
        return primary.agrees(with: report.primary)
    }
}

extension WitnessAnswer {
    package var fault: NodeFault? { if case .failure(let fault) = result { fault } else { nil } }

    /// What the witness says, as the rest of a sentence that begins with its address.
    package var statement: String {
        switch result {
        case .success(let report): "reports \(report.primary.addresses[0].text) in epoch \(report.primary.epoch)"
        case .failure(let fault): fault.detail
        }
    }
}
