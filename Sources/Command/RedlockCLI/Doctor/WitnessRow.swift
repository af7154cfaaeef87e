import RedlockNode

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
