import Foundation

/// A number with its unit, formatted for people.
struct Quantity: Sendable, CustomStringConvertible {
    enum Unit: String, Sendable, Encodable {
        case microseconds = "µs"
        case perSecond = "/s"
        case bytes = "B"
        case mebibytes = "MiB"
        case count = ""
        case ratio = "×"
    }

    let value: Double
    let unit: Unit

    init(_ value: Double, _ unit: Unit) {
        self.value = value
        self.unit = unit
    }

    var description: String {
        switch unit {
        case .microseconds where abs(value) >= 1_000_000: "\(Self.digits(value / 1_000_000)) s"
        case .microseconds where abs(value) >= 10_000: "\(Self.digits(value / 1_000)) ms"
        case .perSecond, .bytes: "\(Self.grouped(value)) \(unit.rawValue)"
        case .count: Self.digits(value)
        case .ratio: "\(Self.fixed(value, places: 2)) ×"
        default: "\(Self.digits(value)) \(unit.rawValue)"
        }
    }

    /// Formats a value with about three significant digits.
    static func digits(_ value: Double) -> String {
        switch abs(value) {
        case 1_000...: grouped(value)
        case 100...: fixed(value, places: 0)
        case 10...: fixed(value, places: 1)
        default: fixed(value, places: 2)
        }
    }

    /// Formats a value as an integer with thousands separators.
    static func grouped(_ value: Double) -> String {
        value.formatted(.number.precision(.fractionLength(0)).locale(Locale(identifier: "en_US")))
    }

    static func fixed(_ value: Double, places: Int) -> String { String(format: "%.\(places)f", value) }
}
