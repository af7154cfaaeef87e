import Redlock
import RedlockTesting

/// Runs a periodic job once. `LinkedLibrariesTests` looks at what this program links.
@main enum PlainService {
    static func main() async throws {
        try await TestFleet.inVirtualTime(nodes: 1) { fleet in
            let redlock = try Redlock(configuration: fleet.configuration)
            async let _ = redlock.every(.seconds(3600), "report") { print("the job has run") }
            await fleet.advance(by: .seconds(60))
        }
    }
}
