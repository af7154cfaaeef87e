import Foundation

/// The offsets from UTC of one time zone.
///
/// On Linux, Foundation's rules come with the toolchain, and miss every change since its release. So the machine's own data comes
/// first, as for cron. No library reads that for us: glibc has only one time zone for the whole process.
enum ZoneRules: Sendable {
    case file(ZoneFile)
    /// For a machine without time zone data, such as a container without `tzdata`, and for a file that can't be parsed.
    case builtIn(TimeZone)

    enum Fault: Error {
        case unknown
        /// The machine has time zone data, but not for this name. Foundation's rules may differ from those on other machines.
        case notInstalled

        /// What is wrong and what to do, to follow the zone's name.
        var explanation: String {
            switch self {
            case .unknown: #"is unknown; write "UTC", or a name from the IANA database with its region, such as "Europe/Berlin""#
            case .notInstalled: "is missing from this machine's time zone data; update tzdata, or install tzdata-legacy for an old name"
            }
        }
    }

    private static let day: TimeInterval = 86_400
    /// Folders that show that a machine has time zone data. One without can still have a file for UTC.
    private static let regions = ["Africa", "America", "Asia", "Australia", "Europe", "Pacific"]

    /// Looks up a zone by its full name. Foundation alone accepts too much: it takes "BST" for Bangladesh, and any known name
    /// with a NUL after it for UTC.
    ///
    /// - Parameter directory: where the machine's data is.
    init(named name: String, in directory: String = Self.machineDirectory) throws(Fault) {
        guard name.wholeMatch(of: /UTC|GMT|[A-Za-z]+\/[A-Za-z0-9\/_+-]+/) != nil else { throw .unknown }
        func contents(of file: String) -> Data? { FileManager.default.contents(atPath: "\(directory)/\(file)") }
        let data = contents(of: name) ?? contents(of: "tzdata.zi").flatMap { Self.target(ofLink: name, in: $0) }.flatMap(contents)
        if let data, let file = ZoneFile(Array(data)) {
            self = .file(file)
            return
        }
        guard let zone = TimeZone(identifier: name) else { throw .unknown }
        let hasFixedOffset = !name.contains("/") || name.hasPrefix("Etc/")
        let hasMachineData = Self.regions.contains { FileManager.default.fileExists(atPath: "\(directory)/\($0)") }
        if data == nil, hasMachineData, !hasFixedOffset { throw .notInstalled }
        self = .builtIn(zone)
    }

    /// The present name of a zone, from a line such as `L America/Vancouver Canada/Pacific` in the source of the machine's data.
    /// Debian and Ubuntu ship that source in `tzdata`, but the files for old names only in `tzdata-legacy`.
    private static func target(ofLink name: String, in source: Data) -> String? {
        let lines = String(decoding: source, as: UTF8.self).split(separator: "\n")
        let link = lines.first { $0.hasPrefix("L ") && $0.hasSuffix(" \(name)") }
        return link.map { String($0.split(separator: " ")[1]) }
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
