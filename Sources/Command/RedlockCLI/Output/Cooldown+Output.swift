import CommandOutput
import Foundation
import RedlockCore

extension Cooldown {
    /// When the former holder got the lock: the JSON key `ran_at`.
    var ranAt: Date { Date(nodeTimeMs: grantedAtMs) }

    /// When the job ran, who ran it, and how long the lock stays blocked, safe to print.
    func summary(left: Duration?) -> String { summary(remaining: left.map { Nanoseconds($0) }, escape: Escaping.name) }
}

extension Date {
    /// A time that a node has reported, to the second. It is clamped to the years 1970 to 9999, which can be formatted.
    init(nodeTimeMs: Int64) { self.init(timeIntervalSince1970: Double(min(max(nodeTimeMs / 1000, 0), 253_402_300_799))) }
}

extension LockValue {
    /// The name of the client that holds a lock or, in its cooldown, held it. Nil if the value has no name.
    static func holderName(in value: [UInt8]) -> String? { Cooldown(value: value)?.holder ?? LockValue(value).name }
}
