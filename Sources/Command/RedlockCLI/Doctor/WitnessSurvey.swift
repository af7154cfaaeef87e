import RedlockNode

/// What each witness says about the primary of one node. A pure value.
///
/// A lookup ends as soon as a majority agrees, so clients never notice a witness that is down or wrong until the next
/// one fails.
struct WitnessSurvey: Sendable {
    /// One answer for each listed host, in the order of the URL.
    let answers: [WitnessAnswer]
    /// The hosts at which several witnesses have answered, as behind a load balancer, with the number of them.
    let sharedHosts: [(host: NodeEndpoint.Address, witnesses: Int)]

    /// - Parameter rounds: the answers of all hosts, for each time that they were asked.
    init(rounds: [[WitnessAnswer]] = []) {
        let answers = rounds.first ?? []
        self.answers = answers
        sharedHosts = answers.indices.compactMap { index in
            let ids = Set(rounds.compactMap { $0[index].report?.witnessID })
            return ids.count > 1 ? (answers[index].witness, ids.count) : nil
        }
    }

    /// How many witnesses must agree.
    var majority: Int { answers.count / 2 + 1 }

    /// The primary that a majority names, if there is one.
    var primary: NamedPrimary? {
        let named = answers.compactMap(\.report?.primary)
        return named.first { primary in named.count(where: primary.agrees) >= majority }
    }

    /// The answers that do not name `primary`. All of them if there is no majority.
    var dissent: [WitnessAnswer] { answers.filter { !agrees($0) } }

    /// How many more witnesses may fail before the majority is lost.
    var spare: Int { answers.count - dissent.count - majority }

    func agrees(_ answer: WitnessAnswer) -> Bool {
        guard let primary, let report = answer.report else { return false }
        return primary.agrees(with: report.primary)
    }
}

extension WitnessAnswer {
    var fault: NodeFault? { if case .failure(let fault) = result { fault } else { nil } }

    /// What the witness says, as the rest of a sentence that begins with its address.
    var statement: String {
        switch result {
        case .success(let report): "names \(report.primary.addresses[0].text) in epoch \(report.primary.epoch)"
        case .failure(let fault): fault.detail
        }
    }
}

/// One listed Sentinel or Cluster node in the output of `redlock doctor`. The property names are JSON keys.
struct WitnessRow: Encodable, Sendable {
    let address: String
    /// Whether the witness belongs to a majority that names one primary.
    let agrees: Bool
    let id, primary: String?
    let epoch: UInt64?
    /// Why the witness names no primary.
    let reason: String?

    init(_ answer: WitnessAnswer, in survey: WitnessSurvey) {
        address = answer.witness.text
        agrees = survey.agrees(answer)
        id = answer.report.map { NodeFault.safe($0.witnessID) }
        primary = answer.report?.primary.addresses[0].text
        epoch = answer.report?.primary.epoch
        reason = answer.fault?.detail
    }
}
