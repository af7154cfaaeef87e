#if Services || Configuration
import Configuration
import TestSupport
import Testing

@testable import Redlock

/// Providers of swift-configuration give a flag different types.
@Suite(.takesTurns) struct ConfigReaderFlagTests {
    /// Answers as swift-configuration's `JSONSnapshot` does, whose trait this package leaves off: booleans and numbers convert to each other.
    private struct JSONLikeProvider: ConfigProvider, ConfigSnapshot {
        struct TypeMismatch: Error {}

        let providerName = "JSON"
        /// `true` is 1, and `false` is 0.
        let numbers: [String: Int]

        func value(forKey key: AbsoluteConfigKey, type: ConfigType) throws -> LookupResult {
            let name = key.components.joined(separator: ".")
            return LookupResult(encodedKey: name, value: try content(of: name, as: type).map { ConfigValue($0, isSecret: false) })
        }

        private func content(of name: String, as type: ConfigType) throws -> ConfigContent? {
            if name == "nodes" { return type == .string ? .string("redis://a") : nil }
            guard let number = numbers[name] else { return nil }
            switch type {
            case .int: return .int(number)
            case .double: return .double(Double(number))
            case .bool: return .bool(number != 0)
            default: throw TypeMismatch()
            }
        }

        func fetchValue(forKey key: AbsoluteConfigKey, type: ConfigType) async throws -> LookupResult { try value(forKey: key, type: type) }
        func snapshot() -> any ConfigSnapshot { self }

        func watchValue<Return: ~Copyable>(
            forKey key: AbsoluteConfigKey, type: ConfigType,
            updatesHandler: (ConfigUpdatesAsyncSequence<Result<LookupResult, any Error>, Never>) async throws -> Return
        ) async throws -> Return {
            try await watchValueFromValue(forKey: key, type: type, updatesHandler: updatesHandler)
        }

        func watchSnapshot<Return: ~Copyable>(
            updatesHandler: (ConfigUpdatesAsyncSequence<any ConfigSnapshot, Never>) async throws -> Return
        ) async throws -> Return {
            try await watchSnapshotFromSnapshot(updatesHandler: updatesHandler)
        }
    }

    private static let names = ["quarantine", "wait-for-release", "wait-through-shutdown", "fencing", "scripts"]

    private func flags(from provider: some ConfigProvider) throws -> [Bool] {
        let read = try RedlockConfiguration(configReader: ConfigReader(provider: provider))
        return [read.quarantinesRestartedNodes, read.waitsForRelease, read.waitsThroughShutdown, read.fencing, read.usesScripts]
    }

    @Test(arguments: [true, false]) func `every flag is read from JSON`(value: Bool) throws {
        let numbers = Dictionary(uniqueKeysWithValues: Self.names.map { ($0, value ? 1 : 0) })
        #expect(try flags(from: JSONLikeProvider(numbers: numbers)) == Self.names.map { _ in value })
    }

    /// The YAML provider and the environment give every scalar as a string.
    @Test(arguments: [true, false]) func `every flag is read from a string`(value: Bool) throws {
        var values: [AbsoluteConfigKey: ConfigValue] = ["nodes": "redis://a"]
        for name in Self.names { values[AbsoluteConfigKey([name])] = ConfigValue(.string("\(value)"), isSecret: false) }
        #expect(try flags(from: InMemoryProvider(values: values)) == Self.names.map { _ in value })
    }

    @Test func `a number in JSON stays a number`() throws {
        let read = try RedlockConfiguration(configReader: ConfigReader(provider: JSONLikeProvider(numbers: ["lanes": 1, "drift": 0])))
        #expect(read.lanes == 1 && read.driftFactor == 0)
        let error = #expect(throws: RedlockError.self) { try flags(from: JSONLikeProvider(numbers: ["fencing": 2])) }
        #expect(error?.message == "fencing in the configuration cannot be used: write true or false")
    }
}
#endif
