#if os(Linux)
import Foundation
import RedisServers
import TestSupport
import Testing

/// Checks source compatibility with the earlier version, whose public declarations are recorded in Fixtures/promises.
///
/// A function may gain parameters with defaults. A replaced declaration stays, marked as deprecated. For a release,
/// REDLOCK_RECORD=1 records the new declarations.
@Suite("Public declarations", .takesTurns)
struct DeclarationTests {
    /// The symbol graph of a built module.
    private struct Graph: Decodable {
        struct Symbol: Decodable {
            struct Identifier: Decodable { let precise: String }
            struct Fragment: Decodable { let spelling: String }
            let identifier: Identifier
            let pathComponents: [String]
            let declarationFragments: [Fragment]
            var text: String { declarationFragments.map(\.spelling).joined() }
        }
        struct Relationship: Decodable {
            let kind, source: String
            let targetFallback: String?
        }
        let symbols: [Symbol]
        let relationships: [Relationship]

        /// The declarations in the recorded format: `class Lease`, `Lease: var resource: String { get }`,
        /// `extension Lease: Sendable`.
        var declarations: Set<String> {
            // Types that are nested in the client also have a short name.
            let short = Set(symbols.map(\.text).filter { $0.hasPrefix("typealias ") })
            let paths = symbols.map { symbol in
                let path = symbol.pathComponents
                return path.count > 1 && short.contains("typealias \(path[1]) = Redlock.\(path[1])") ? Array(path.dropFirst()) : path
            }
            let names = Dictionary(zip(symbols, paths).map { ($0.identifier.precise, $1.joined(separator: ".")) }) { first, _ in first }
            let conformances = relationships.compactMap { relationship -> String? in
                guard relationship.kind == "conformsTo", let name = names[relationship.source],
                    let target = relationship.targetFallback?.split(separator: ".").last
                else { return nil }
                return "extension \(name): \(target)"
            }
            return Set(conformances).union(
                zip(symbols, paths).map { symbol, path in
                    let text = symbol.text
                        .split(whereSeparator: \.isWhitespace).joined(separator: " ")
                        // Ignore changes that callers cannot see: nesting a type in `Redlock`, or making a stored
                        // property computed.
                        .replacing("Redlock.", with: "").replacing(" { get set }", with: "")
                    let type = path.dropLast().joined(separator: ".")
                    return type.isEmpty ? text : "\(type): \(text)"
                })
        }
    }

    @Test("are still there", .enabledInCI(orIf: BuiltModules.hasExpectedWording, "they are recorded as Swift 6.3 spells them"))
    func areThere() throws {
        for module in ["Redlock", "RedlockCalendar", "RedlockTesting"] { try check(module) }
    }

    private func check(_ module: String) throws {
        let present = try declarations(of: module)
        let promised = try Promises.lines("\(module).txt").map { $0.replacing(" { get set }", with: "") }
        let functions = present.compactMap(Function.init)
        // A constant may become a computed property.
        for line in promised where !present.contains(line) && !present.contains(line.replacing(": let ", with: ": var ") + " { get }") {
            let function = Function(line)
            #expect(function.map { old in functions.contains { $0.takesCalls(of: old) } } == true, "\(module) has lost: \(line)")
        }
        guard ProcessInfo.processInfo.environment["REDLOCK_RECORD"] != nil else { return }
        let all = present.union(promised).sorted().joined(separator: "\n") + "\n"
        try Data(all.utf8).write(to: Promises.folder.appending(path: "\(module).txt"))
    }

    private func declarations(of module: String) throws -> Set<String> {
        let output = FileManager.default.temporaryDirectory.appending(path: "redlock-symbols-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: output, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: output) }
        let options = ["-module-name", module, "-output-dir", output.path, "-minimum-access-level", "public", "-skip-synthesized-members"]
        let extraction = try BuiltModules.run(["swift", "symbolgraph-extract"] + options)
        try #require(extraction.status == 0, "\(extraction.errors)")
        // A module's extensions of another one have a graph of their own.
        let files = try FileManager.default.contentsOfDirectory(at: output, includingPropertiesForKeys: nil)
        let graphs = try files.map { try JSONDecoder().decode(Graph.self, from: Data(contentsOf: $0)) }
        return Set(graphs.flatMap(\.declarations))
    }

    /// A function signature, parsed from a recorded declaration.
    private struct Function {
        /// The text before the parameter list, including the enclosing type.
        private let name: Substring
        /// The text after the parameter list.
        private let result: Substring
        private let parameters: [(label: Substring, type: Substring, hasDefault: Bool)]

        init?(_ line: String) {
            guard let open = line.firstIndex(of: "("), line[..<open].contains(/func|init/) else { return nil }
            var depth = 0
            var start = line.index(after: open)
            var parts = [Substring]()
            var end: String.Index?
            for index in line.indices[open...] where end == nil {
                switch line[index] {
                case "(", "[", "<": depth += 1
                case ")", "]", ">":
                    // The `>` of `->` is not a closing bracket.
                    if line[index] == ">", line[line.index(before: index)] == "-" { continue }
                    depth -= 1
                    if depth == 0 { end = index }
                default: break
                }
                guard end != nil || depth == 1 && line[index] == "," else { continue }
                parts.append(line[start..<index].drop(while: \.isWhitespace))
                start = line.index(after: index)
            }
            guard let end else { return nil }
            name = line[..<open]
            result = line[line.index(after: end)...]
            parameters = parts.filter { !$0.isEmpty }.map { part in
                let halves = part.split(separator: ": ", maxSplits: 1)
                let value = halves.last?.firstRange(of: " = ")
                return (halves[0].split(separator: " ")[0], halves[1][..<(value?.lowerBound ?? part.endIndex)], value != nil)
            }
        }

        /// Whether every call of the old function also compiles with this one.
        func takesCalls(of old: Function) -> Bool {
            // Dropping the `where` clause is compatible.
            guard name == old.name, result == old.result || old.result.hasPrefix("\(result) where ") else { return false }
            var rest = old.parameters[...]
            for parameter in parameters {
                if let next = rest.first, next.label == parameter.label, next.type == parameter.type || "\(next.type)?" == parameter.type,
                    parameter.hasDefault || !next.hasDefault
                {
                    rest.removeFirst()
                } else if !parameter.hasDefault {
                    return false
                }
            }
            return rest.isEmpty
        }
    }
}
#endif
