import RedlockCore

/// The stored form of a record: `redlock.job PERIOD_START_MS ATTEMPT STATE RETRY_AT_MS`, and then optional fields of the form
/// `name=number`. Unknown ones are ignored, so that a later version can add some. `by=` and the holder's name come last,
/// because a name may have spaces.
extension JobRecord {
    /// The range of a valid time or count, which keeps all arithmetic on them far from overflow.
    static let validNumbers: ClosedRange<Int64> = -1_000_000_000_000_000...1_000_000_000_000_000

    private static let tag = "redlock.job"
    private static let holderMark = "by="
    /// The most bytes of a value that are parsed.
    private static let byteLimit = 2_048

    /// The stored form.
    package var text: String {
        var numbers: [(name: String, value: Int64?)] = [
            ("from", period?.startMs), ("until", period?.endMs), ("due", dueAtMs), ("began", beganAtMs), ("ended", endedAtMs),
            ("success", lastSuccessMs), ("missed", missedPeriods == 0 ? nil : Int64(missedPeriods)),
            ("requested", isRequested ? 1 : nil), ("revision", revision == 0 ? nil : revision), ("retired", isRetired ? 1 : nil),
        ]
        if isReopened { numbers.append(("reopened", 1)) }
        if attemptsBeforeRequest > 0 { numbers.append(("earlier", Int64(attemptsBeforeRequest))) }
        if let cron {
            numbers += [("cron", cron.periodMs), ("streak", Int64(cron.streak)), ("exit", cron.exitStatus.map { Int64($0) })]
            // These names sort after `by`, so a record wins the merge with a copy from a version that does not know them.
            numbers += [("gap", cron.longestGapMs), ("start", cron.start?.sinceMidnightMs), ("zone", cron.start?.utcOffsetMs)]
        }
        var fields = [Self.tag, "\(periodStartMs)", "\(attempt)", state.rawValue, "\(retryAtMs)"]
        for case (let name, let value?) in numbers { fields.append("\(name)=\(value)") }
        if let holder { fields.append(Self.holderMark + holder) }
        return fields.joined(separator: " ")
    }

    /// Parses the stored form. Returns nil for any other text.
    package init?(text: String) { self.init(value: Array(text.utf8)) }

    /// Parses the value of a key. Returns nil if it is no record.
    package init?(value: [UInt8]) {
        let words = value.prefix(Self.byteLimit).split(separator: UInt8(ascii: " "), omittingEmptySubsequences: false)
        let fields = words.map { String(decoding: $0, as: UTF8.self) }
        guard fields.count >= 5, fields[0] == Self.tag, let state = State(rawValue: fields[3]) else { return nil }
        guard let startMs = Self.number(fields[1]), let attempt = Self.number(fields[2]), attempt >= 0 else { return nil }
        guard let retryAtMs = Self.number(fields[4]) else { return nil }
        // A completion without an attempt would outrank the period's first attempt, which could then never begin.
        self.init(periodStartMs: startMs, attempt: Int(clamping: attempt), state: attempt == 0 ? .failed : state, retryAtMs: retryAtMs)

        let holderIndex = words.firstIndex { $0.starts(with: Self.holderMark.utf8) } ?? words.endIndex
        read(optionalFields: fields[5..<holderIndex])
        let name = Array(words[holderIndex...].joined(separator: [UInt8(ascii: " ")])).dropFirst(Self.holderMark.utf8.count)
        if (1...LockValue.nameLimit).contains(name.count) { holder = String(validating: name, as: UTF8.self) }
    }

    private mutating func read(optionalFields fields: ArraySlice<String>) {
        var numbers: [Substring: Int64] = [:]
        for field in fields {
            let parts = field.split(separator: "=")
            if parts.count == 2 { numbers[parts[0]] = Self.number(parts[1]) }
        }
        if let startMs = numbers["from"], let endMs = numbers["until"], startMs <= min(endMs, periodStartMs) {
            period = JobPeriod(startMs: startMs, endMs: endMs)
        }
        dueAtMs = numbers["due"]
        beganAtMs = numbers["began"]
        endedAtMs = numbers["ended"]
        // A completion without a time was no earlier than its period.
        lastSuccessMs = numbers["success"] ?? (state == .completed ? periodStartMs : nil)
        missedPeriods = Int(clamping: max(numbers["missed"] ?? 0, 0))
        isRequested = numbers["requested"] == 1
        isReopened = numbers["reopened"] == 1
        revision = max(numbers["revision"] ?? 0, 0)
        isRetired = numbers["retired"] == 1
        attemptsBeforeRequest = Int(clamping: max(numbers["earlier"] ?? 0, 0))
        if let periodMs = numbers["cron"] {
            let streak = Int(clamping: max(numbers["streak"] ?? 0, 0))
            cron = Cron(periodMs: periodMs, streak: streak, exitStatus: numbers["exit"].map { Int(clamping: $0) })
            cron?.longestGapMs = numbers["gap"]
            if let startMs = numbers["start"], let offsetMs = numbers["zone"] {
                cron?.start = CronStart(sinceMidnightMs: startMs, utcOffsetMs: offsetMs)
            }
        }
    }

    private static func number(_ text: some StringProtocol) -> Int64? {
        Int64(text).flatMap { validNumbers.contains($0) ? $0 : nil }
    }
}
