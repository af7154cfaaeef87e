import Foundation

/// The offsets from UTC of one time zone.
///
/// On Linux, Foundation's rules come with the toolchain, and miss every change since its release. So the machine's own data comes
/// first, as for cron. No library reads that for us: glibc has only one time zone for the whole process.
enum ZoneRules: Sendable {
    case file(ZoneFile)
    /// For a machine that lacks the zone, such as a container without `tzdata`.
    case builtIn(TimeZone)

    private static let day: TimeInterval = 86_400

    /// Looks up a zone by its full name. Foundation alone accepts too much: it takes "BST" for Bangladesh, and any known name
    /// with a NUL after it for UTC.
    ///
    /// - Parameter directory: where the machine's data is.
    init?(named name: String, in directory: String = Self.machineDirectory) {
        guard name.wholeMatch(of: /UTC|GMT|[A-Za-z]+\/[A-Za-z0-9\/_+-]+/) != nil else { return nil }
        if let data = FileManager.default.contents(atPath: "\(directory)/\(name)"), let file = ZoneFile(Array(data)) {
            self = .file(file)
        } else if let zone = TimeZone(identifier: name) {
            self = .builtIn(zone)
        } else {
            return nil
        }
    }

    static var machineDirectory: String {
        ProcessInfo.processInfo.environment["TZDIR"].flatMap { $0.isEmpty ? nil : $0 } ?? "/usr/share/zoneinfo"
    }

    /// How far the zone's clocks are ahead of UTC.
    func offset(at date: Date) -> TimeInterval {
        switch self {
        case .file(let file): TimeInterval(file.offset(at: Int(date.timeIntervalSince1970.rounded(.down))))
        case .builtIn(let zone): TimeInterval(zone.secondsFromGMT(for: date))
        }
    }

    /// When the zone's clocks show the date and time that `local` has in UTC.
    ///
    /// A time that occurs twice or not at all gets the offset from before the change. That gives the first of the two, and
    /// postpones a skipped time by the length of the gap.
    func instant(ofLocalTime local: Date) -> Date {
        let before = offset(at: local - Self.day)
        let after = offset(at: local + Self.day)
        return local - ([before, after].first { offset(at: local - $0) == $0 } ?? before)
    }
}
