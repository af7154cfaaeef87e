package import RedlockCore

extension RESPValue {
    /// The server's wall clock since 1970, if this is a reply to `TIME`; nil for a reply of another form.
    package var serverTime: Nanoseconds? {
        guard case .array(let parts) = self, parts.count == 2 else { return nil }
        guard let seconds = parts[0].text.flatMap({ Int64($0) }), let microseconds = parts[1].text.flatMap({ Int64($0) }) else {
            return nil
        }
        return Nanoseconds.serverTime(seconds: seconds, microseconds: microseconds)
    }
}

extension Nanoseconds {
    /// The time since 1970 that the two numbers in a reply to `TIME` add up to.
    static func serverTime(seconds: Int64, microseconds: Int64) -> Nanoseconds { .seconds(seconds) + Nanoseconds(1_000) * microseconds }
}
