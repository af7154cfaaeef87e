/// The value of a lock's key after its holder has released it, while `atLeast` still keeps the lock taken.
///
/// Nobody holds a lock in its *cooldown*, so the key may outlive `maxTTL`, and a node that forgets it endangers no
/// lease. Clients of every version are refused, because the value is not their token.
///
/// The stored form is `redlock.cooldown GRANTED_AT_MS ENDS_AT_MS`, then a space and the former holder's name, if it had one.
package struct Cooldown: Hashable, Sendable {
    /// When the former holder got the lock, in milliseconds since 1970 by the nodes' clocks.
    package let grantedAtMs: Int64
    /// When the key expires, on the same scale. A refused client reads only the key's value, and not its ttl.
    package let endsAtMs: Int64
    /// The former holder's name. Anyone can write anything here, so escape it before showing it.
    package let holder: String?

    /// The longest cooldown, about ten years. The limit keeps all arithmetic on it far from overflow.
    package static let longest = Nanoseconds.seconds(3_660 * 86_400)

    private static let prefix = Array("redlock.cooldown ".utf8)
    private static let space = UInt8(ascii: " ")
    /// The last millisecond of the year 9999.
    private static let latestMs: Int64 = 253_402_300_799_999
    /// The most bytes of a holder's name that fit beside the two times into a value of `LockValue.byteLimit`.
    private static let nameLimit = LockValue.byteLimit - prefix.count - 2 * "\(latestMs) ".utf8.count

    package init(grantedAtMs: Int64, endsAtMs: Int64 = 0, holder: String?) {
        self.grantedAtMs = min(max(grantedAtMs, 0), Self.latestMs)
        self.endsAtMs = min(max(endsAtMs, 0), Self.latestMs)
        var holder = holder
        while let name = holder, name.utf8.count > Self.nameLimit { holder = String(name.unicodeScalars.dropLast()) }
        self.holder = holder
    }

    /// Parses the value of a lock's key. Returns nil if the value is not a cooldown.
    package init?(value: [UInt8]) {
        guard value.starts(with: Self.prefix), value.count <= LockValue.byteLimit else { return nil }
        let fields = value.dropFirst(Self.prefix.count).split(separator: Self.space, maxSplits: 2, omittingEmptySubsequences: false)
        let times = fields.prefix(2).compactMap { Int64(String(decoding: $0, as: UTF8.self)) }
        guard times.count == 2, times.allSatisfy((0...Self.latestMs).contains) else { return nil }
        grantedAtMs = times[0]
        endsAtMs = times[1]
        holder = fields.count > 2 ? String(validating: fields[2], as: UTF8.self) : nil
    }

    /// The stored form.
    package var value: [UInt8] { Self.prefix + Array("\(grantedAtMs) \(endsAtMs)".utf8) + LockValue.suffix(holder) }

    /// When the former holder got the lock, such as `2026-03-01 03:00:02 UTC`.
    package var grantedAtText: String { TimeText.utc(millisecondsSince1970: grantedAtMs) }
}

extension Cooldown {
    /// Whether the nodes keep the key for longer than its holder asked for. A key expires at an absolute time, so that
    /// happens if their clocks were ahead when it was stored. The margin covers the allowance for clock drift.
    package func isOverlong(remaining: Nanoseconds) -> Bool {
        let spanMs = endsAtMs - grantedAtMs
        return remaining.wholeMilliseconds > spanMs + spanMs / 8 + 60_000
    }

    /// Describes the cooldown for a refused caller or an operator, such as
    /// `ran at 2026-03-01 03:00:02 UTC (web-1:4242), and stays blocked for 22 h 59 min more`.
    ///
    /// - Parameters:
    ///   - remaining: How long the nodes keep the key; nil if that is unknown.
    ///   - escape: Makes the former holder's name safe to show.
    package func summary(remaining: Nanoseconds?, escape: (String) -> String) -> String {
        let name = holder.map { " (\(escape($0)))" } ?? ""
        let time = remaining.map { " for \(TimeText.span($0)) more" } ?? ""
        let summary = "ran at \(grantedAtText)\(name), and stays blocked\(time)"
        guard let remaining, isOverlong(remaining: remaining) else { return summary }
        return "\(summary); that is longer than it asked for, so the nodes' clocks were ahead; `redlock release --force` ends it"
    }
}
