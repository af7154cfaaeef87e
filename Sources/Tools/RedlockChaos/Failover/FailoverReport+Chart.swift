import CommandOutput
import RedlockCore
import RedlockHistory

extension FailoverReport {
    /// An SVG picture with a bar for each fault's time without a lock, and a line at the pause that the rules demand.
    func chart(of faults: [FaultRecord]) -> String {
        let bars = faults.compactMap { fault in fault.pause.map { (fault: fault, seconds: $0.fractionalSeconds) } }
        let (left, top, rowHeight, longestBar) = (110, 28, 24, 520.0)
        let longest = max(bars.map(\.seconds).max() ?? 0, requiredPause)
        let bottom = top + bars.count * rowHeight
        func length(of seconds: Double) -> Int { max(Int(seconds / longest * longestBar), 1) }

        let ruleX = left + length(of: requiredPause)
        var shapes = [
            "<line x1='\(ruleX)' y1='20' x2='\(ruleX)' y2='\(bottom)' stroke='#8c959f' stroke-dasharray='4 3'/>",
            "<text x='\(ruleX)' y='14' text-anchor='middle' fill='#57606a'>pause by the rules: \(requiredPause) s</text>",
        ]
        for (row, bar) in bars.enumerated() {
            let y = top + row * rowHeight
            let width = length(of: bar.seconds)
            let colour = bar.seconds < requiredPause ? "#2f81b7" : "#d9822b"
            let label = "\(bar.seconds) s" + (bar.fault.succession.map { ", \($0)" } ?? "")
            shapes += [
                "<text x='\(left - 8)' y='\(y + 14)' text-anchor='end'>\(Quoting.markup(bar.fault.kind))</text>",
                "<rect x='\(left)' y='\(y + 2)' width='\(width)' height='16' fill='\(colour)'/>",
                "<text x='\(left + width + 6)' y='\(y + 14)'>\(Quoting.markup(label))</text>",
            ]
        }
        let header = "<svg xmlns='http://www.w3.org/2000/svg' width='840' height='\(bottom + 8)' font-family='sans-serif' font-size='13'>"
        return ([header] + shapes + ["</svg>"]).joined(separator: "\n")
    }
}
