import RedisServers
import Testing

/// The jobs of a ``Scene``, on their way through the shell functions of ScheduledJobs.md#copy-jobs.
struct SavedJobs {
    /// Where one node or voter has its keys.
    struct Place {
        let server: RedisServer
        var prefix = ""

        fileprivate var arguments: String { "'\(prefix)' -h 127.0.0.1 -p \(server.port)" }
    }

    /// What `save_jobs` has printed.
    let text: String

    /// The voters' tags in the manual's example.
    static func voterTags() throws -> [String] {
        try blocks().joined().matches(of: /\{voter[0-9-]+\}/).map { String($0.0) }
    }

    private static func blocks() throws -> [String] { try MarkdownArticle("ScheduledJobs.md").blocks("sh", below: "Copy jobs") }

    /// Runs a script that may call the functions.
    static func run(_ script: String, in terminal: Program = Program()) async throws -> Program.Result {
        let functions = try blocks().first ?? ""
        return try await terminal.shell(functions + script)
    }

    static func save(from places: [Place], in scene: Scene) async throws -> SavedJobs {
        try await scene.run("jq --version")
        var text = ""
        for place in places {
            try await patiently("`redlock jobs` has read a quorum") {
                let result = try await run("save_jobs \(place.arguments)", in: scene.settings.terminal)
                text += result.output
                // The status is 1 for a node that has lost its data.
                return result.status <= 1
            }
        }
        for job in Scene.jobs { try #require(text.contains(job + "\n")) }
        return SavedJobs(text: text)
    }

    func load(into places: [Place]) async throws {
        for place in places {
            let result = try await Self.run("load_jobs \(place.arguments) <<'END'\n\(text)END\n")
            #expect(result.status == 0 && result.errors.isEmpty, "\(result)")
        }
    }
}
