import TestSupport
import Testing

/// Every reference leads somewhere: a reader who follows one must never search for a document that is not here.
@Suite(.takesTurns) struct ReferenceTests {
    /// `Protocol.md#votes` in comments, fixtures and links. A web address leads to another project's file.
    @Test func articlesAndHeadingsExist() {
        expectNone { file in
            file.text.replacing(/https:\/\/\S+/, with: "").matches(of: /([A-Za-z0-9-]+\.md)(?:#([a-z0-9_-]+))?/).filter { match in
                guard let articles = Article.all[String(match.1)] else { return true }
                return match.2.map { anchor in !articles.contains { $0.anchors.contains(String(anchor)) } } ?? false
            }.map(\.0)
        }
    }

    /// `<doc:Guarantees>` in the comments that become documentation.
    @Test func documentationLinksExist() {
        expectNone { file in
            file.text.matches(of: /doc:([A-Za-z0-9-]+)/).filter { Article.all["\($0.1).md"] == nil }.map(\.0)
        }
    }

    /// `C5` or `F3` for a rule, `A2` for an assumption.
    @Test func rulesAndAssumptionsAreDefined() throws {
        let articles = try ["Protocol.md", "Guarantees.md"].flatMap { name in try #require(Article.all[name]) }
        let defined = Set(articles.flatMap(\.definitions))
        #expect(defined.isSuperset(of: ["A1", "C1", "C11b", "F1", "F4b"]))
        expectNone { file in
            // The optional first character excludes matches inside a longer word, and escaped bytes in a URL.
            file.text.matches(of: /[A-Za-z0-9%&#_$\/{]?([ACF][0-9]{1,2}[a-c]?)\b/)
                .filter { $0.0 == $0.1 && !defined.contains(String($0.1)) }.map(\.0)
        }
    }

    /// `[text](path#heading)`, resolved relative to the file's folder.
    @Test func relativeLinksLeadToFiles() {
        expectNone(in: { $0.hasSuffix(".md") }) { file in
            file.text.matches(of: /\]\(([^)#:\s]+)(?:#[^)]*)?\)/).filter { match in
                var folder = file.path.split(separator: "/").dropLast()
                for part in match.1.split(separator: "/") {
                    if part == ".." { folder = folder.dropLast() } else if part != "." { folder.append(part) }
                }
                return !Repository.paths.contains(folder.joined(separator: "/"))
            }.map(\.0)
        }
    }

    /// `Quorum.swift`, `OutageTests` and `Fixtures/seeds` in articles.
    @Test func filesThatArticlesNameExist() {
        let names = Set(Repository.files.map(\.name))
        expectNone(in: { $0.hasSuffix(".md") }) { file in
            file.text.matches(of: /`([A-Za-z0-9+.\/_-]+)`/).filter { match in
                let name = String(match.1)
                if name.hasPrefix("Sources/") || name.hasPrefix("Tests/") || name.hasPrefix("Fixtures/") {
                    return !Repository.paths.contains(name)
                }
                if name.hasSuffix(".swift") { return !names.contains(name) }
                return name.hasSuffix("Tests") && !names.contains(name + ".swift") && !Repository.paths.contains("Tests/" + name)
            }.map(\.0)
        }
    }

    /// `7. `attempt` in `LeaseMachine+Acquire.swift`: …`: the way of an acquire through the code.
    @Test func functionsOfAnAcquireExist() throws {
        let rows = try Repository.text("Sources/Redlock/Redlock.docc/Architecture.md").matches(of: /\n\d+\. (`.*?`) in (`.*?`):/)
        #expect(rows.count == 24)
        for row in rows {
            let files = row.2.matches(of: /`(.*?)`/).map { file in Repository.files.first { $0.name == file.1 }?.text ?? "" }
            for function in row.1.matches(of: /`(.*?)`/) {
                let isThere = files.contains { $0.contains("func \(function.1)(") || $0.contains("func \(function.1)<") }
                #expect(isThere, "\(function.1) is not in \(row.2)")
            }
        }
    }

    /// A file of the library that cites a numbered rule decides it, unless it is listed here.
    @Test func mapOfSafetyIsWhole() throws {
        let onlyCiting = [
            "HandoverPolicy.swift", "HeirObstacle.swift", "NodeClientOptions.swift", "NodeStatus.swift", "NodeTicket.swift",
            "PermitSearch.swift", "StandingConnection.swift",
        ]
        let article = try Repository.text("Sources/Redlock/Redlock.docc/Architecture.md")
        let map = try #require(article.split(separator: "\n## ").first { $0.hasPrefix("Where safety is decided") })
        let citing = Repository.files.filter { file in
            file.path.contains(/^Sources\/Redlock(Core|Node)?\/.*\.swift$/) && file.text.contains(/[ (][CFLR][0-9]{1,2}[a-c]?[),.]/)
        }
        #expect(citing.map(\.name).filter { !map.contains("`\($0)`") }.sorted() == onlyCiting)

        let mutants = try ["core", "node", "client"].map { try Repository.text("Fixtures/mutants/\($0).txt") }.joined()
        let named = map.matches(of: /`([a-z]+(?:-[a-z]+)+)`/).map(\.1)
        #expect(named.filter { !mutants.contains("\n== \($0)\n") } == [])
    }

    /// Lists all broken references at once, so that one run is enough to fix them.
    private func expectNone(
        in isIncluded: (String) -> Bool = { _ in true }, sourceLocation: SourceLocation = #_sourceLocation,
        _ broken: (Repository.File) -> [Substring]
    ) {
        let places = Repository.files.filter { isIncluded($0.path) }.flatMap { file in
            broken(file).map { "\(file.path):\(file.text[..<$0.startIndex].count { $0 == "\n" } + 1): \($0)" }
        }
        if !places.isEmpty { Issue.record("these lead nowhere:\n\(places.joined(separator: "\n"))", sourceLocation: sourceLocation) }
    }
}
