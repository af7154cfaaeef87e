#if Services || Configuration
public import Configuration
import RedlockNode

extension RedlockConfiguration {
    /// Creates a configuration from your service's `ConfigReader`.
    ///
    /// ```swift
    /// let config = ConfigReader(provider: EnvironmentVariablesProvider())
    /// let redlock = try Redlock(configuration: RedlockConfiguration(configReader: config.scoped(to: "redlock")))
    /// ```
    ///
    /// With this scope, your service reads the same environment variables as the `redlock` command, such as
    /// `REDLOCK_NODES`, `REDLOCK_PASSWORD` and `REDLOCK_MAX_TTL`.
    ///
    /// The only required key is `nodes`, a list of URLs. The URLs and credentials are read as secrets. For all keys,
    /// see <doc:ChoosingSettings#All-settings>.
    ///
    /// - Parameter configReader: The reader to get the settings from. Values are read once, so later changes have no
    ///   effect.
    /// - Throws: ``RedlockError`` with `invalidConfiguration` if a value is invalid. The message identifies the key and
    ///   explains how to fix it.
    public init(configReader: ConfigReader) throws(RedlockError) {
        self.init(nodes: try configReader.nodes())
        for setting in Setting.all {
            guard let text = try configReader.text(setting.name) else { continue }
            do {
                try setting.read(text, &self)
            } catch {
                throw RedlockError(.invalidConfiguration, "\(setting.name) in the configuration cannot be used: \(error)")
            }
        }
    }
}

extension ConfigReader {
    /// Reads the nodes' URLs, and completes each with the common login and TLS options.
    fileprivate func nodes() throws(RedlockError) -> [RedlockConfiguration.Node] {
        let urls = URLList.urls(in: try text("nodes", isSecret: true) ?? "")
        guard !urls.isEmpty else {
            let advice = Setting.platformAdvice(System.variable)
            throw RedlockError(
                .invalidConfiguration, "there are no nodes in the configuration; set the key nodes to a list of URLs\(advice)")
        }
        let access = try accessSettings()
        var nodes: [RedlockConfiguration.Node] = []
        for (index, url) in urls.enumerated() {
            do {
                nodes.append(RedlockConfiguration.Node(try access.applied(to: NodeEndpoint(url))))
            } catch {
                throw RedlockError(.invalidConfiguration, "node \(index + 1) in the configuration cannot be used: \(error)")
            }
        }
        return nodes
    }

    /// Reads a value as text, whatever type its provider gives it; nil if it is missing or blank. A single typed getter
    /// would treat a value of another type as missing.
    fileprivate func text(_ name: String, isSecret: Bool = false) throws(RedlockError) -> String? {
        let key = ConfigKey(name)
        if let text = string(forKey: key, isSecret: isSecret) {
            guard !Setting.hasComment(text, key: name) else {
                throw RedlockError(.invalidConfiguration, "\(name) in the configuration \(Setting.commentRemedy)")
            }
            return text.trimmedSetting.isEmpty ? nil : text
        }
        if let number = int(forKey: key, isSecret: isSecret) { return "\(number)" }
        if let number = double(forKey: key, isSecret: isSecret) { return "\(number)" }
        if let flag = bool(forKey: key, isSecret: isSecret) { return "\(flag)" }
        return stringArray(forKey: key, isSecret: isSecret)?.joined(separator: ",")
    }

    /// Reads the logins and TLS options for all nodes. Throws if a key implies a password that is missing.
    private func accessSettings() throws(RedlockError) -> AccessSettings {
        let access: AccessSettings
        do {
            access = try AccessSettings { scope, key in try text(scope + key, isSecret: true) }
        } catch let error as RedlockError {
            throw error
        } catch {
            throw RedlockError(.invalidConfiguration, "the configuration cannot be used: \(error)")
        }
        for (scope, side) in access.sides where side.password == nil {
            for name in ["user", "password-env", "password-file"] where try text(scope + name, isSecret: true) != nil {
                throw RedlockError(
                    .invalidConfiguration,
                    "\(scope)\(name) is in the configuration, but \(scope)password is not; add it from a provider of secrets")
            }
        }
        return access
    }
}
#endif
