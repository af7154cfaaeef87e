import CommandOutput
import Foundation
import Redlock
import RedlockNode

/// The changes to the environment with which a run passes its settings on to its command, or hides them. A nil value removes a variable.
struct PassedSettings {
    let settings: Settings
    /// The variables as this process found them, without the options of an outer run.
    let environment: [String: String]

    /// Says that an empty REDLOCK_PREFIX overrides the file, as `--prefix ''` has done. An empty variable otherwise counts as unset.
    private static let emptyPrefixVariable = "_REDLOCK_EMPTY_PREFIX"

    static func hasEmptyPrefix(in environment: [String: String]) -> Bool {
        environment[emptyPrefixVariable] != nil && environment[Setting.variable("prefix")] == ""
    }

    /// Removes the settings and passwords, and leaves their names in ``RemovedVariables``.
    func hiding(passwordVariables: [String]) throws -> [String: String?] {
        let hidden = environment.keys.filter { $0.hasPrefix("REDLOCK_") } + passwordVariables
        let fileValues = ConfigurationReader(defaultFileIn: environment).outline().values
        let fileKeys = fileValues.keys.filter { LostSettings.essential.contains($0) && !LostSettings.shared.contains($0) }
        var variableValues: [String: String] = [:]
        for key in LostSettings.shared { variableValues[key] = environment[Setting.variable(key)] }
        var removed = RemovedVariables(in: environment)
        removed.insert(
            hidden.filter { !RunRequest.ownVariables.contains($0) }, fileKeys: fileKeys + LostSettings.sharedKeys(changedBy: fileValues))
        removed.insert(sharedKeys: LostSettings.sharedKeys(changedBy: variableValues.filter { !$0.value.trimmedSetting.isEmpty }))
        var changes = try records(removed, options: [:])
        for name in hidden + [Self.emptyPrefixVariable] { changes.updateValue(nil, forKey: name) }
        return changes
    }

    /// Leaves all variables as they are, and puts our options into the record that only an inner `redlock` reads.
    func passing() throws -> [String: String?] {
        let passed = settings.environment.changed(by: try optionsAsVariables())
        var options: [String: String?] = [:]
        for name in Set(passed.keys).union(environment.keys) where passed[name] != environment[name] {
            options.updateValue(passed[name], forKey: name)
        }
        return try records(RemovedVariables(in: environment), options: options)
    }

    /// The variables of ``RemovedVariables`` and ``OuterRun``. They replace what an outer run has said about its own options.
    private func records(_ removed: RemovedVariables, options: [String: String?]) throws -> [String: String?] {
        let keys = LostSettings.sharedKeys(changedBy: settings.values)
        var removed = removed
        removed.replaceKeysOfRun(with: keys)
        let run = OuterRun(process: RunProcess(), servers: settings.serverAddresses, options: options, found: environment)
        let hasNews = !keys.isEmpty || !options.isEmpty
        return [RemovedVariables.variable: removed.value, OuterRun.variable: hasNews ? try run.encoded() : nil]
    }

    /// The changes to `settings.environment` with which an inner `redlock` without options arrives at our settings.
    ///
    /// Options become variables, and the file becomes REDLOCK_CONFIG. That file ranks below the variables, so those that it has overridden
    /// get its values. No other value of the file becomes a variable, unless the file cannot be read again, as with a pipe.
    func optionsAsVariables() throws -> [String: String?] {
        let environment = settings.environment
        let isFileLost = settings.file?.isRegularFile == false
        var values: [String: String?] = [:]
        func needsVariable(_ key: String) -> Bool {
            let isOverridden = settings.keysAboveEnvironment.contains(key) && environment[Setting.variable(key)] != nil
            return isFileLost || isOverridden || settings.keysOfOptions.contains(key)
        }
        if let file = settings.file { values.updateValue(isFileLost ? nil : Self.absolute(file.path), forKey: "config") }
        for (key, text) in settings.values where needsVariable(key) { values[key] = text.trimmedSetting }
        if needsVariable("nodes") { values.updateValue(try urls(isFileLost: isFileLost), forKey: "nodes") }
        for group in accessGroups where isFileLost || group.keys.contains(where: { environment[Setting.variable($0)] != nil }) {
            values.merge(group) { $1 }
        }
        var changes: [String: String?] = [:]
        for (key, text) in values { changes.updateValue(text.map { Self.variableText($0, key: key) }, forKey: Setting.variable(key)) }
        if values["prefix"] == "" { changes[Self.emptyPrefixVariable] = "1" }
        return changes
    }

    /// The value of REDLOCK_NODES; nil if only the file can list the nodes.
    private func urls(isFileLost: Bool) throws -> String? {
        let nodes = settings.nodes ?? []
        guard isFileLost || !nodes.contains(where: \.hasOwnAccess) else { return nil }
        let urls = nodes.map(\.text.trimmedSetting)
        let list = urls.joined(separator: ",")
        try require(URLList.urls(in: list) == urls, "--pass-nodes cannot pass these URLs on; percent-encode their passwords")
        return list
    }

    /// The login and TLS options for all nodes, in groups of keys that only make sense together. Without a file, their variables
    /// are right as they are.
    private var accessGroups: [[String: String?]] {
        guard settings.file != nil else { return [] }
        return settings.access(completing: AccessSettings()).sides.flatMap { scope, side -> [[String: String?]] in
            let tls = side.tls
            let login: [String: String?] = [scope + "user": side.user, scope + "password": side.password]
            let certificate: [String: String?] = [scope + "tls.cert": tls?.certificateFile, scope + "tls.key": tls?.keyFile]
            let version: String? = tls?.oldestVersion == .tls13 ? "1.3" : nil
            let others: [[String: String?]] = [
                [scope + "tls.ca": tls?.caFile], [scope + "tls.server-name": tls?.serverName], [scope + "tls.min-version": version],
            ]
            return ([login, certificate] + others).filter { group in group.values.contains { $0 != nil } }
        }
    }

    /// The command may change its directory. Links stay, because the paths in the file are relative to the link's folder.
    private static func absolute(_ path: String) -> String {
        path.hasPrefix("/") ? path : FileManager.default.currentDirectoryPath + "/" + path
    }

    /// Quotes a value that would otherwise be taken for one with a comment or a placeholder.
    private static func variableText(_ text: String, key: String) -> String {
        if Setting.hasPlaceholder(text, key: key) { return "'\(text)'" }
        guard Setting.hasComment(text, key: key) else { return text }
        return text.contains("\"") ? "'\(text)'" : "\"\(text)\""
    }
}
