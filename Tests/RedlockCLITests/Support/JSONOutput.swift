import Foundation

/// The output of `--json`, with access by path: `nodes.0.state` is one value, and `nodes.state` an array with that of
/// every node.
struct JSONOutput {
    private let object: Any

    init(_ text: String) throws { object = try JSONSerialization.jsonObject(with: Data(text.utf8)) }

    /// The value at a path, or nil if it is missing or has another type.
    subscript<Value>(path: String) -> Value? { Self.find(path.split(separator: ".")[...], in: object) as? Value }

    private static func find(_ path: ArraySlice<Substring>, in value: Any?) -> Any? {
        guard let key = path.first else { return value }
        guard let array = value as? [Any] else { return find(path.dropFirst(), in: (value as? [String: Any])?[String(key)]) }
        guard let index = Int(key) else { return array.compactMap { find(path, in: $0) } }
        return array.indices.contains(index) ? find(path.dropFirst(), in: array[index]) : nil
    }

    /// All keys of the output, at any depth.
    var keys: Set<String> { Self.keys(object) }

    private static func keys(_ value: Any) -> Set<String> {
        switch value {
        case let object as [String: Any]: object.reduce(into: Set(object.keys)) { $0.formUnion(keys($1.value)) }
        case let array as [Any]: array.reduce(into: []) { $0.formUnion(keys($1)) }
        default: []
        }
    }
}
