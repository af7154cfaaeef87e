import RedlockCore

/// Tests draw from the library's seeded generator, so that a failure can be reproduced.
extension Jitter: RandomNumberGenerator {
    /// One of `elements`, which are not empty.
    mutating func pick<Element>(_ elements: [Element]) -> Element {
        elements[Int.random(in: elements.indices, using: &self)]
    }
}
