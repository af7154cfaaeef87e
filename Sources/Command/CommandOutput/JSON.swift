import Foundation
import RedlockCore

extension Encodable {
    /// The value as JSON, with sorted keys and ISO 8601 dates.
    package func json(isPretty: Bool = false, snakeCase: Bool = false, isASCII: Bool = false) -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        encoder.dateEncodingStrategy = .iso8601
        if isPretty { encoder.outputFormatting.insert(.prettyPrinted) }
        if snakeCase { encoder.keyEncodingStrategy = .convertToSnakeCase }
        // Only numbers that are not finite cannot be encoded.
        return (try? encoder.encode(self)).map { Quoting.json(String(decoding: $0, as: UTF8.self), isASCII: isASCII) } ?? "{}"
    }
}
