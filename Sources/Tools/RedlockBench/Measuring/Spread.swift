/// The median of repeated measurements, and their range.
struct Spread: Sendable, Encodable {
    let median: Double
    let min: Double
    let max: Double

    /// Summarizes the finite values among `values`. Returns nil if there are none.
    init?(_ values: [Double]) {
        let sorted = values.filter(\.isFinite).sorted()
        guard let first = sorted.first, let last = sorted.last else { return nil }
        let middle = sorted.count / 2
        median = sorted.count.isMultiple(of: 2) ? (sorted[middle - 1] + sorted[middle]) / 2 : sorted[middle]
        min = first
        max = last
    }

    /// Summarizes the ratios of each value to the reference that was measured in the same turn.
    init?(of values: [Double], to references: [Double]) {
        self.init(zip(values, references).compactMap { value, reference in reference > 0 ? value / reference : nil })
    }
}
