/// Operations on users' text as the nodes see it.
///
/// Swift's own work on characters. They take the composed and the decomposed "é" for equal, and miss a delimiter that forms one
/// character with a combining mark.
extension String {
    package func hasSameBytes(as other: String?) -> Bool { other.map { utf8.elementsEqual($0.utf8) } ?? false }

    package func replacingBytes(of old: String, with new: String, maxReplacements: Int = .max) -> String {
        String(decoding: Array(utf8).replacing(Array(old.utf8), with: new.utf8, maxReplacements: maxReplacements), as: UTF8.self)
    }
}

extension Sequence<String> {
    /// Each name once, compared and sorted by its bytes.
    package var distinctNames: [String] {
        Set(map { Array($0.utf8) }).sorted { $0.lexicographicallyPrecedes($1) }.map { String(decoding: $0, as: UTF8.self) }
    }
}
