package import ArgumentParser

extension Option {
    /// An option whose value, a number or a duration, must lie within `limits`. The help text and the error for any
    /// other value both state the limits.
    package init(
        wrappedValue: Value, name: NameSpecification = .long, _ help: String, _ limits: ClosedRange<Value>,
        valueName: String = "number",
        visibility: ArgumentVisibility = .default
    ) where Value: ExpressibleByArgument & Comparable & Sendable {
        let text = "\(help) (\(limits.words)). (default: \(wrappedValue.defaultValueDescription))"
        self.init(
            wrappedValue: wrappedValue, name: name, parsing: .unconditional,
            help: ArgumentHelp(text, valueName: valueName, visibility: visibility), transform: limits.read)
    }

    /// An option without a default value, whose value must lie within `limits` if it is given.
    package init<Bound: ExpressibleByArgument & Sendable>(
        _ help: String, _ limits: ClosedRange<Bound>, valueName: String = "number",
        visibility: ArgumentVisibility = .default
    ) where Value == Bound? {
        self.init(
            parsing: .unconditional,
            help: ArgumentHelp("\(help) (\(limits.words)).", valueName: valueName, visibility: visibility),
            transform: limits.read)
    }
}

extension ClosedRange where Bound: ExpressibleByArgument & Sendable {
    /// The limits as help texts and errors show them: `1 to 256`.
    package var words: String { "\(lowerBound.defaultValueDescription) to \(upperBound.defaultValueDescription)" }

    /// Parses the value of an option or argument, and rejects it if it is outside this range.
    @Sendable package func read(_ text: String) throws -> Bound {
        guard let value = Bound(argument: text), contains(value) else { throw ValidationError("write \(words)") }
        return value
    }
}
