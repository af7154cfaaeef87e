// The example service for `redlock-chaos test` in ChaosHarness.md. It issues consecutive invoice numbers under a lock.
// With --unfenced, every holder sends the same fencing token, so the data store can't reject a stale write.
// RENDER_MS and MAIL_MS set how many milliseconds a holder works before and after its write.

#if Services || Configuration
import Configuration
import Foundation
import Redlock

let config = ConfigReader(provider: EnvironmentVariablesProvider())
let redlock = try Redlock(configuration: RedlockConfiguration(configReader: config.scoped(to: "redlock")))
let storageURL = try config.requiredString(forKey: "chaos.storage")
let ledgerPath = try config.requiredString(forKey: "chaos.folder") + "/invoices"
let ledger = FileHandle(fileDescriptor: open(ledgerPath, O_WRONLY | O_CREAT | O_APPEND, 0o600))
let isFenced = !CommandLine.arguments.contains("--unfenced")

/// Writes without buffering. With `print`, a killed process would lose its last lines.
func write(_ line: String, to file: FileHandle) throws { try file.write(contentsOf: Data("\(line)\n".utf8)) }

/// Simulates work that ignores cancellation, so the write that follows is attempted even after the lock is lost.
@MainActor func renderInvoice() async { try? await Task.sleep(for: .milliseconds(config.int(forKey: "render.ms", default: 200))) }

@MainActor func mailInvoice() async throws { try await Task.sleep(for: .milliseconds(config.int(forKey: "mail.ms", default: 0))) }

@MainActor func issueInvoice(in storage: RedisFencingGuard) async throws {
    // example: ChaosHarness
    try await redlock.withLock("invoices") { lease in
        let token = isFenced ? lease.fencingToken : 1
        let last = try await storage.get("last", fencingToken: token).flatMap { Int($0) } ?? 0
        await renderInvoice()
        try await storage.set("last", to: "\(last + 1)", fencingToken: token)
        try write("invoice \(last + 1)", to: ledger)
        try write("invoice \(last + 1)", to: .standardOutput)
        try await mailInvoice()
    }
    // end
}

while true {
    do {
        let storage = try await RedisFencingGuard(storageURL)
        while true {
            try await issueInvoice(in: storage)
            try await Task.sleep(for: .milliseconds(200))
        }
    } catch {
        try write("\(error)", to: .standardError)
        try await Task.sleep(for: .milliseconds(200))
    }
}
#else
print("Invoices needs the trait Configuration.")
#endif
