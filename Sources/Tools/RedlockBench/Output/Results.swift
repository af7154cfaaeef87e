import CommandOutput

/// All results of a benchmark run, in the order of measurement.
struct Results: Sendable {
    var figures: [Figure] = []
    var waits: [Waits] = []
    var notes: [String] = []
    /// Whether a workload stopped with an error.
    var hasFailed = false

    var table: Table {
        var table = Table(
            "", "CIRCUMSTANCES", "QUANTITY", .right("VALUE"), .right("REFERENCE"), "IS", .right("RATIO"), .right("MIN–MAX"))
        var previous: Figure?
        for figure in figures {
            // A workload and its circumstances are named only in their first row.
            let isNewWorkload = previous?.workload != figure.workload
            let isNewGroup = isNewWorkload || previous?.circumstances != figure.circumstances
            let range = figure.ratio ?? figure.value
            let shown = { figure.ratio == nil ? "\(Quantity($0, figure.unit))" : Quantity.fixed($0, places: 2) }
            table.add(
                isNewWorkload ? figure.workload : "", isNewGroup ? figure.circumstances : "", figure.quantity,
                "\(Quantity(figure.value.median, figure.unit))", figure.referenceValue.map { "\(Quantity($0, figure.unit))" } ?? "",
                figure.reference ?? "", figure.ratio.map { Quantity.fixed($0.median, places: 2) } ?? "",
                range.min == range.max ? "" : "\(shown(range.min))–\(shown(range.max))")
            previous = figure
        }
        return table
    }
}

/// One line of the report: a value, and its reference from the same run.
struct Figure: Sendable, Encodable {
    /// The name of the workload, such as `W1`.
    let workload: String
    /// The conditions of the measurement, such as `concurrency 64`.
    let circumstances: String
    let quantity: String
    let unit: Quantity.Unit
    /// The median and range of the value over all turns.
    let value: Spread
    /// The name of what the value is compared with, or nil if there is no comparison.
    let reference: String?
    let referenceValue: Double?
    /// The median and range of the value divided by the reference value of the same turn.
    let ratio: Spread?
}
