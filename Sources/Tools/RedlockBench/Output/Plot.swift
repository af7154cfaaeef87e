import CommandOutput
import Foundation
import RedlockCore

/// An SVG chart of how long clients wait for a contended lock, with one row of dots for each lock implementation.
///
/// The first row is highlighted. The chart follows the viewer's light or dark color scheme.
struct Plot: Sendable {
    private let rows: [Waits]
    /// The range of the time axis, from one power of ten to another.
    private let seconds: ClosedRange<Double>

    /// Also tells an earlier chart from a user's picture.
    static let title = "<title>redlock-bench</title>"

    private static let width = 720.0
    private static let axisLeft = 200.0
    private static let axisRight = 530.0
    private static let top = 84.0
    private static let rowHeight = 58.0
    /// The number of clients that wait at any moment: 64 contenders, less the holder.
    private static let waiting = 63

    /// Makes a chart of the waits in `results`. Returns nil if no waits were recorded.
    init?(_ results: Results) {
        rows = results.waits
        let waits = rows.flatMap { $0.snapshot(of: Self.waiting) }.filter { $0 > 0 }
        guard let shortest = waits.min(), let longest = waits.max() else { return nil }
        seconds = pow(10, log10(shortest).rounded(.down))...pow(10, log10(longest).rounded(.up))
    }

    private var bottom: Double { Self.top + Double(rows.count) * Self.rowHeight }

    var svg: String {
        let headings = [
            text("How long clients wait for a lock that 64 clients want", 20, 28, "title"),
            text("At any moment, \(Self.waiting) clients wait. Each dot is one of them, and shows how long it waits in total.", 20, 46),
            text("longest", 600, Self.top - 8, anchor: "end"), text("locks per client", 700, Self.top - 8, anchor: "end"),
        ]
        let decades = stride(from: log10(seconds.lowerBound).rounded(), through: log10(seconds.upperBound).rounded(), by: 1)
        let grid = decades.map { pow(10, $0) }.flatMap { time in
            [
                "<path d=\"M\(xPosition(time)) \(Self.top)V\(bottom)\"/>",
                text(Self.durationLabel(time), xPosition(time), bottom + 15, anchor: "middle"),
            ]
        }
        return """
            <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 \(Self.width) \(bottom + 34)" width="\(Self.width)" height="\(bottom + 34)">
            \(Self.title)
            <style>
            .paper { fill: #ffffff; } text { font: 11px system-ui, sans-serif; fill: #1f2328; }
            .title { font-weight: 600; font-size: 13px; } path { stroke: #d1d9e0; stroke-width: .6; }
            .dot { fill: #8c959f; fill-opacity: .75; } .ours { fill: #0969da; }
            @media (prefers-color-scheme: dark) {
            .paper { fill: #0d1117; } text { fill: #f0f6fc; } path { stroke: #3d444d; } .ours { fill: #58a6ff; }
            }
            </style>
            <rect class="paper" width="100%" height="100%"/>
            \((headings + grid + rows.enumerated().flatMap { draw($1, $0) }).joined(separator: "\n"))
            </svg>

            """
    }

    private func draw(_ waits: Waits, _ index: Int) -> [String] {
        let middle = Self.top + (Double(index) + 0.5) * Self.rowHeight
        // Steps of the golden ratio spread the dots vertically, so that equal waits do not hide each other.
        let dots = waits.snapshot(of: Self.waiting).enumerated().map { number, wait in
            let height = (Double(number) * 0.618).truncatingRemainder(dividingBy: 1) - 0.5
            return
                "<circle cx=\"\(xPosition(wait))\" cy=\"\(Quantity.fixed(middle + height * (Self.rowHeight - 18), places: 1))\" r=\"3\"/>"
        }
        return [
            text(waits.name, 20, middle + 4), "<g class=\"dot\(index == 0 ? " ours" : "")\">\(dots.joined())</g>",
            text(Self.durationLabel(waits.seconds.max() ?? 0), 600, middle + 4, anchor: "end"),
            text("\(waits.holds.lowerBound)–\(waits.holds.upperBound)", 700, middle + 4, anchor: "end"),
        ]
    }

    /// The x coordinate of a wait in seconds, on the logarithmic axis.
    private func xPosition(_ wait: Double) -> Double {
        let part = log10(max(wait, seconds.lowerBound) / seconds.lowerBound) / log10(seconds.upperBound / seconds.lowerBound)
        return ((Self.axisLeft + part * (Self.axisRight - Self.axisLeft)) * 10).rounded() / 10
    }

    private func text(_ text: String, _ x: Double, _ y: Double, _ style: String = "", anchor: String = "start") -> String {
        "<text class=\"\(style)\" text-anchor=\"\(anchor)\" x=\"\(x)\" y=\"\(y)\">\(Quoting.markup(text))</text>"
    }

    private static func durationLabel(_ seconds: Double) -> String {
        seconds < 0.9995 ? "\(Int((seconds * 1_000).rounded())) ms" : "\(Quantity.fixed(seconds, places: 1).replacing(".0", with: "")) s"
    }
}
