import ArgumentParser
import CommandOutput
import Foundation
import Redlock
import RedlockNode
import Yams

/// Reads a YAML or JSON configuration file. Every error names the file, the line, the key and the fix.
///
/// A slip can put a password anywhere in the file, so errors repeat only what is evidently a key, a variable or a path.
struct ConfigurationReader {
    /// The path of the file. Relative paths inside the file are resolved against its directory.
    let path: String
    let environment: [String: String]

    /// The keys of an `AccessSettings.Side`.
    private static let sideKeys = ["user", "password-env", "password-file", "tls"]
    private static let accessKeys = sideKeys + ["sentinel"]

    func read(into settings: inout Settings) throws { try read(Self.contents(of: path), into: &settings) }

    func read(_ text: String, into settings: inout Settings) throws {
        let root: Node?
        do { root = try Parser(yaml: text).singleRoot() } catch let error as YamlError {
            throw usageError(about: error)
        }
        guard let root else {
            throw ValidationError(
                "\(shownPath) is empty; write at least:  nodes: [redis://10.0.0.1, redis://10.0.0.2, redis://10.0.0.3]")
        }
        let pairs = try mapping(root, "the file", ["nodes"] + Setting.all.map(\.name) + Self.accessKeys)
        settings.common.insert((file: shownPath, access: try access(pairs, of: root)), at: 0)
        if let list = pairs["nodes"] {
            settings.nodes = try nodes(list)
            settings.nodesSource = shownPath
        }
        let mappings = [root] + (pairs["nodes"]?.sequence.map(Array.init) ?? [])
        let sentinelMappings = mappings.compactMap { $0["sentinel"] }
        settings.passwordVariables += (mappings + sentinelMappings).compactMap { $0["password-env"]?.string }
        for setting in Setting.all {
            guard let node = pairs[setting.name] else { continue }
            guard let text = setting.isText ? string(node) : node.scalar?.string else {
                throw usageError(
                    node,
                    "\(setting.name) is not \(setting.isText ? "a text; write it in quotes, or leave it out" : "one value")"
                )
            }
            try settings.set(setting.name, to: text, at: "\(location(node)): \(setting.name)")
        }
    }

    /// Whether another process can read the file too, and without blocking. Neither holds for a pipe, and `/dev/fd/3` names another file in
    /// each process.
    var isRegularFile: Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG && !path.starts(with: /\/dev\/(fd|stdin)|\/proc\//)
    }

    /// What a file has, without any check of its values.
    struct Outline {
        /// The settings for all nodes, named as their variables are: `prefix`, `tls.ca`, and `password` for either of its sources.
        var values: [String: String] = [:]
        var urls: [String] = []
    }

    /// The outline is empty unless this is a regular file that can be read.
    func outline() -> Outline {
        guard isRegularFile, let root = try? Parser(yaml: Self.contents(of: path)).singleRoot() else { return Outline() }
        let scopes: [(prefix: String, node: Node?)] = [
            ("", root), ("tls.", root["tls"]), ("sentinel.", root["sentinel"]), ("sentinel.tls.", root["sentinel"]?["tls"]),
        ]
        var outline = Outline()
        for (prefix, node) in scopes {
            for pair in node?.mapping ?? [:] {
                guard let key = pair.key.scalar?.string else { continue }
                outline.values[prefix + (key.hasPrefix("password-") ? "password" : key)] = pair.value.scalar?.string ?? ""
            }
        }
        outline.urls = root["nodes"]?.sequence?.compactMap { ($0["url"] ?? $0).scalar?.string } ?? []
        return outline
    }

    private func nodes(_ node: Node) throws -> [ListedNode] {
        guard let list = node.sequence, !list.isEmpty else {
            throw usageError(node, "nodes is not a list; write a line for each:  - redis://host:port")
        }
        try refuseSplitURL(in: Array(list))
        return try list.enumerated().map { index, item in
            let name = "nodes[\(index)]"
            let pairs = item.mapping == nil ? ["url": item] : try mapping(item, name, ["url"] + Self.accessKeys)
            guard let url = pairs["url"] else {
                throw usageError(item, "\(name) has no url; write  url: redis://host:port")
            }
            return try ListedNode(text(url, name), access: access(pairs, of: item), at: "\(location(url)): \(name)")
        }
    }

    /// Rejects a Sentinel or Cluster URL that YAML has split at its commas, as it does between `[` and `]`.
    private func refuseSplitURL(in items: [Node]) throws {
        for (index, (item, next)) in zip(items, items.dropFirst()).enumerated() {
            guard let url = item.scalar?.string, let host = next.scalar?.string else { continue }
            guard URLList.urls(in: "\(url),\(host)").count == 1, url.contains("://"), !host.isEmpty else { continue }
            throw usageError(item, "nodes[\(index)] is split at the commas between its hosts; write the URL in quotes")
        }
    }

    /// Reads the credentials and TLS options of a mapping: the whole file, or one node.
    private func access(_ pairs: [String: Node], of parent: Node) throws -> AccessSettings {
        let sentinelPairs = try pairs["sentinel"].map { try mapping($0, "sentinel", Self.sideKeys) } ?? [:]
        // Only a TLS option can have a remedy, which then concerns the side that was read last.
        var latestTLS = parent
        do {
            return try AccessSettings { scope, key in
                let side = scope.isEmpty ? pairs : sentinelPairs
                latestTLS = side["tls"] ?? parent
                return try accessValue(key, in: side, scope: scope)
            }
        } catch let remedy as Setting.Remedy { throw usageError(latestTLS, "\(remedy)") }
    }

    /// Looks up a key of `AccessSettings` in the mapping of one side.
    private func accessValue(_ key: String, in pairs: [String: Node], scope: String) throws -> String? {
        switch key {
        case "user":
            return try pairs[key].map { try text($0, key) }
        case "password":
            if let password = try password(pairs) { return password }
            guard let user = pairs["user"] else { return nil }
            throw usageError(user, "user has no password; write password-env or password-file alongside it")
        default:
            let name = String(key.trimmingPrefix("tls."))
            guard let tls = pairs["tls"], let node = try mapping(tls, scope + "tls", Setting.tlsNames)[name] else { return nil }
            return switch name {
            case "min-version": node.scalar?.string ?? ""
            case "server-name": try text(node, scope + key)
            default: try file(node, scope + key)
            }
        }
    }

    private func password(_ pairs: [String: Node]) throws -> String? {
        switch (pairs["password-env"], pairs["password-file"]) {
        case (nil, nil): return nil
        case (let node?, .some):
            throw usageError(node, "password-env and password-file are both there; write one of them")
        case (let node?, nil):
            let name = try text(node, "password-env")
            if let value = environment[name], !value.isEmpty { return value }
            let isRemoved = RemovedVariables(in: environment).contains(name)
            if isRemoved { throw usageError(node, "password-env names \(Escaping.name(name)), \(LostSettings.explanation)") }
            throw usageError(node, "password-env names a variable that is not set; export it, or write password-file")
        case (nil, let node?):
            let password = try Self.contents(of: try file(node, "password-file"))
            if !Setting.password(in: password).isEmpty { return password }
            throw usageError(node, "password-file is empty; write the password into it")
        }
    }

    /// Resolves a path in the configuration, and checks that the file is readable.
    private func file(_ node: Node, _ key: String) throws -> String {
        let folder = URL(fileURLWithPath: path).deletingLastPathComponent()
        let written = try text(node, key)
        let full = URL(fileURLWithPath: written, relativeTo: folder).path
        if FileManager.default.isReadableFile(atPath: full) { return full }
        guard System.isEvidentPath(written, in: folder.path) else {
            throw usageError(node, "\(key) names no file; write a full path, or one that begins in this file's folder")
        }
        throw usageError(
            node,
            "\(key) is \(Escaping.name(full)), which is not there or cannot be read; check the path and its permissions"
        )
    }

    private static let byteLimit = 1 << 20

    private static func contents(of path: String) throws -> String {
        let shownPath = Escaping.path(path, or: "the configuration file")
        let data: Data
        do { data = try InputFile.read(path, limit: byteLimit) } catch {
            throw ValidationError(
                "\(shownPath) cannot be read: \(String(cString: strerror(error.code))); check the path and its permissions")
        }
        try require(data.count <= byteLimit, "\(shownPath) is larger than 1 MiB; is it the right file?")
        // Windows tools save UTF-16, or UTF-8 with a byte order mark.
        let isUTF16 = data.starts(with: [0xFF, 0xFE]) || data.starts(with: [0xFE, 0xFF])
        let text = isUTF16 ? String(data: data, encoding: .utf16) : String(validating: data, as: UTF8.self)
        guard let text else {
            throw ValidationError("\(shownPath) is not UTF-8; save it as UTF-8, or check that it is the right file")
        }
        return text.first == "\u{FEFF}" ? String(text.dropFirst()) : text
    }

    private func text(_ node: Node, _ key: String) throws -> String {
        if let text = string(node)?.trimmedSetting, !text.isEmpty { return text }
        throw usageError(
            node, "\(key) is not a text; write one word or path there, in quotes if it reads as a number, true or null")
    }

    /// The value of a YAML node if YAML types it as a string, and otherwise nil. Unquoted `null` or `007` is
    /// rejected, because other parsers would read it as nothing or as 7.
    private func string(_ node: Node) -> String? { node.tag == Tag(.str) ? node.scalar?.string : nil }

    /// Converts a YAML mapping to a dictionary, and rejects unknown keys, duplicate keys and inline passwords.
    private func mapping(_ node: Node, _ name: String, _ known: [String]) throws -> [String: Node] {
        guard let mapping = node.mapping else {
            throw usageError(
                node,
                "\(name) is not a list of keys; write  key: value  lines, with the keys \(known.joined(separator: ", "))"
            )
        }
        return try mapping.reduce(into: [:]) { pairs, pair in
            let key = pair.key.scalar?.string ?? ""
            if key == "password" {
                throw usageError(
                    pair.key, "password does not belong in this file; write password-env: NAME or password-file: PATH")
            }
            guard known.contains(key) else {
                let fault = Self.resemblesKey(key) ? "there is no key \(Escaping.name(key))" : "there is an unknown key"
                throw usageError(pair.key, "\(fault) in \(name); write one of \(known.joined(separator: ", "))")
            }
            guard pairs[key] == nil else { throw usageError(pair.key, "\(key) is there twice; write it once") }
            pairs[key] = pair.value
        }
    }

    /// Whether a text is one of our keys, or a misspelling of one. In `{url: redis://:a,b@host}`, the rest of the password is a key too.
    private static func resemblesKey(_ text: String) -> Bool {
        let keys = ["nodes", "url"] + Setting.all.map(\.name) + accessKeys + Setting.tlsNames
        return text.utf8.count < 30 && keys.contains { $0.difference(from: text.lowercased()).count < 4 }
    }

    private var shownPath: String { Escaping.name(path) }

    private func location(_ node: Node) -> String { shownPath + (node.mark.map { ":\($0.line)" } ?? "") }

    private func usageError(_ node: Node, _ message: String) -> ValidationError {
        ValidationError("\(location(node)): \(message)")
    }

    /// Converts a YAML error into a usage error, without the parser's excerpt of the file, which may contain a secret.
    private func usageError(about error: YamlError) -> ValidationError {
        switch error {
        case .scanner(_, let problem, let mark, _) where problem.contains("mapping values are not allowed"):
            ValidationError(
                "\(shownPath):\(mark.line): a value with a colon needs quotes, as in  prefix: \"locks:\"; and a comment begins with #"
            )
        case .scanner(_, let problem, let mark, _), .parser(_, let problem, let mark, _),
            .composer(_, let problem, let mark, _):
            ValidationError(
                "\(shownPath):\(mark.line): is neither YAML nor JSON: \(NodeFault.safe(problem)); correct it there or on the line before"
            )
        default:
            // The error for duplicate keys is matched by reflection. Yams 5.0 lacks that case, and leaves duplicates to
            // `mapping`.
            if let (keys, context) = Mirror(reflecting: error).children.first?.value
                as? (duplicates: [String], context: YamlError.Context)
            {
                ValidationError(
                    "\(shownPath):\(context.mark.line): \(keys.first(where: Self.resemblesKey).map(Escaping.name) ?? "a key") is there twice; write it once"
                )
            } else {
                ValidationError("\(shownPath) is neither YAML nor JSON; is it the right file?")
            }
        }
    }
}

extension ConfigurationReader {
    /// The reader for the file of REDLOCK_CONFIG. Its path is empty if that variable is not set.
    init(defaultFileIn environment: [String: String]) {
        self.init(path: environment["REDLOCK_CONFIG"]?.trimmedSetting ?? "", environment: environment)
    }
}
