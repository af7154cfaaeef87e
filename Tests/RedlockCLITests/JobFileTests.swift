import Foundation
import Redlock
import RedlockCore
import TestSupport
import Testing

@testable import RedlockCLI

@Suite("The file of redlock jobs --export", .takesTurns)
struct JobFileTests {
    private let sample: String

    init() throws { sample = try Repository.text("Fixtures/promises/jobs-export.json") }

    private func fault(_ text: String) -> String {
        do {
            _ = try JobFile.jobs(in: Data(text.utf8), prefix: "")
            return "none"
        } catch { return error.text }
    }

    @Test func `the promised sample is read whole, and written the same`() throws {
        let jobs = try JobFile.jobs(in: Data(sample.utf8), prefix: "")
        #expect(jobs.map(\.name) == ["backup", "café \"eu\" 🔒", "purge"])
        #expect(jobs[0].record?.cron?.exitStatus == 0 && jobs[0].cooldown?.endsAtMs == 8_000_000_000_000)
        #expect(jobs[2].record?.isRetired == true)
        #expect(try JobFile.text(of: jobs) == sample)
    }

    @Test func `Windows and formatters change nothing`() throws {
        let jobs = try JobFile.jobs(in: Data(sample.utf8), prefix: "")
        let windows = "\u{FEFF}" + sample.replacing("\n", with: "\r\n")
        let compact = try JSONSerialization.data(withJSONObject: JSONSerialization.jsonObject(with: Data(sample.utf8)))
        for data in [Data(windows.utf8), Array(windows.utf16).withUnsafeBytes { Data($0) }, compact] {
            #expect(try JobFile.jobs(in: data, prefix: "") == jobs)
        }
    }

    @Test func `a file that is cut anywhere is refused`() {
        for length in 0..<sample.count - 1 { #expect(fault(String(sample.prefix(length))) != "none") }
    }

    @Test func `the commas in names do not count as values`() throws {
        let name = "\"" + String(repeating: ",", count: 60_000) + "\\"
        let jobs = (1...20).map { StoredJob(name: "\($0)\(name)", cooldown: Cooldown(grantedAtMs: 1, holder: nil)) }
        #expect(try fault(JobFile.text(of: jobs)) == "none")
    }

    @Test func `each fault is named`() {
        let tooMany = Array(repeating: #"{"job":"a"}"#, count: JobFile.jobLimit + 1).joined(separator: ",")
        let cases = [
            ("", "is empty"), ("\u{FEFF}\r\n", "not valid JSON"), (String(sample.prefix(200)), "cut short"),
            (sample + sample, "not valid JSON"),
            (#"{"jobs": [], "verdict": "ok"}"#, "not written by"),
            (#"{"format": "other", "version": 1}"#, "not written by"), ("nodes: []\n", "not written by"),
            (sample.replacing(#""version" : 1"#, with: #""version" : 2"#), "version 2"),
            (sample.replacing("1 completed 0", with: "1 done 0"), "of purge is not valid"),
            (sample.replacing(#""purge""#, with: #""backup""#), "backup twice"),
            (sample.replacing(#""purge""#, with: #""redlock.fence:a""#), "no lock can have that name"),
            (#"{"format": "redlock-jobs", "version": 1, "jobs": []}"#, "no jobs"),
            (#"{"format": "redlock-jobs", "version": 1, "jobs": [\#(tooMany)]}"#, "limit of 50000 jobs"),
            (sample.replacing(/revision=\d+/, with: "revision=1000000000000000"), "of purge is not valid"),
            ("[" + String(repeating: "1,", count: 1_000_000) + "1]", "more values than"),
        ]
        for (text, expected) in cases { #expect(fault(text).contains(expected), "\(expected): \(fault(text))") }
    }
}
