/// The labels of one client's metrics. A metric names its client, so that a healthy client cannot hide the outage of
/// another one in the same process.
struct MetricLabels: Sendable {
    /// The labels that all metrics of the client have.
    let common: [(String, String)]

    init(client: String) { common = [("client", Self.encoded(client))] }

    /// The common labels, and one more.
    func with(_ name: String, _ value: String) -> [(String, String)] { common + [(name, Self.encoded(value))] }

    /// Percent-encodes the characters that Prometheus's text format reserves in a label's value.
    ///
    /// swift-prometheus writes values as they are, so one quote would make the whole page unparsable. Backslashes are no
    /// remedy, because other backends would escape them again.
    static func encoded(_ value: String) -> String {
        let codes: [Unicode.Scalar: String] = ["\"": "%22", "\\": "%5C", "\n": "%0A"]
        return value.unicodeScalars.map { codes[$0] ?? String($0) }.joined()
    }
}
