import CommandOutput
import Synchronization

/// The result of `redlock-chaos baseline`: the expected and the observed verdict for each recipe under each fault.
struct BaselineMatrix: Sendable {
    /// The result of one recipe under one fault. The properties are the keys of the JSON output.
    struct Cell: Encodable, Sendable {
        let recipe: String
        let fault: BaselineFault
        /// The worst verdict observed, or nil if the fault does not apply to the recipe or the harness failed.
        let verdict: BaselineVerdict?
        let expected: BaselineVerdict?
        let asExpected: Bool
        let reason: String

        init(_ recipe: Recipe, _ fault: BaselineFault, _ result: Result<[Observation], any Error>) {
            self.recipe = recipe.name
            self.fault = fault
            expected = recipe.expected[fault]
            switch result {
            case .success(let seen):
                let verdicts = seen.compactMap(\.verdict)
                // One observation without a verdict makes the whole cell inconclusive.
                verdict = verdicts.count == seen.count ? BaselineVerdict.allCases.last(where: verdicts.contains) : nil
                reason = fault.isMeaningless(to: recipe.deployment) ?? verdict?.reason(seen) ?? "the run proves nothing: \(seen)"
            case .failure(let error):
                verdict = nil
                reason = "\(error)"
            }
            asExpected = verdict == expected
        }

        var hasFailed: Bool { verdict == nil && !asExpected }
        var word: String { verdict?.rawValue ?? (hasFailed ? "failed" : "–") }
    }

    let recipes: [Recipe]
    /// The cells row by row, ordered by recipe and then by fault.
    let cells: [Cell]
    /// Whether a signal has kept some cells from being run.
    var isCutShort = false

    /// Runs every cell on its own servers, a few at a time.
    static func run(
        _ recipes: [Recipe], progress: @escaping @Sendable (_ done: Int, _ total: Int, _ last: Cell) -> Void = { _, _, _ in }
    ) async -> BaselineMatrix {
        let all = recipes.flatMap { recipe in BaselineFault.allCases.map { (recipe: recipe, fault: $0) } }
        let done = Atomic(0)
        let cells = await concurrently(all, atMost: 4) { (recipe, fault) async -> Cell? in
            var result = Result<[Observation], any Error>.success([])
            if fault.isMeaningless(to: recipe.deployment) == nil {
                do {
                    guard let seen = try await Interruption.abandoning({ try await fault.strike(recipe) }) else { return nil }
                    result = .success(seen)
                } catch {
                    result = .failure(error)
                }
            }
            let cell = Cell(recipe, fault, result)
            progress(done.add(1, ordering: .relaxed).newValue, all.count, cell)
            return cell
        }
        return BaselineMatrix(recipes: recipes, cells: cells.compactMap(\.self), isCutShort: cells.contains { $0 == nil })
    }

    /// The exit code and the closing line of the output. A failure of a redlock recipe takes precedence over all
    /// others.
    var conclusion: (exitCode: Int32, text: String) {
        let ours = recipes.filter(\.isRedlock).map(\.name)
        if cells.contains(where: { ours.contains($0.recipe) && !$0.asExpected && !$0.hasFailed }) { return (1, "REDLOCK BROKE") }
        if cells.contains(where: \.hasFailed) { return (2, "the harness failed, so this run proves nothing") }
        guard cells.allSatisfy(\.asExpected) else {
            return (3, "not as expected: a harness that does not see what is known to break cannot be believed either")
        }
        if isCutShort { return (0, "unknown: the cells that were run are as expected, but some were not run") }
        let known = cells.count { $0.verdict ?? .held != .held }
        let redlock = ours.isEmpty ? "" : ", redlock held"
        return (0, "as expected: \(known) known failures were seen" + redlock)
    }

    var json: String { cells.json(isPretty: true, snakeCase: true) }

    var text: String {
        var matrix = Table([.init(stringLiteral: "RECIPE")] + BaselineFault.allCases.map { .init(stringLiteral: $0.title) })
        var reasons = Table("WHY", "VERDICT", "")
        for recipe in recipes {
            let row = cells.filter { $0.recipe == recipe.name }
            let words = BaselineFault.allCases.map { fault in row.first { $0.fault == fault }?.word ?? "not run" }
            matrix.add([recipe.name] + words)
            reasons.add("\(recipe.name): \(recipe.summary)")
            for cell in row where cell.expected != nil { reasons.add("  \(cell.fault.title)", cell.word, cell.reason) }
        }
        let odd = cells.filter { !$0.asExpected }.map {
            "  \($0.recipe), \($0.fault.rawValue): expected \($0.expected?.rawValue ?? "–"), saw \($0.word): \($0.reason)"
        }
        return (matrix.lines() + [""] + reasons.lines(width: 100) + ["", conclusion.text] + odd).joined(separator: "\n")
    }
}
