/// An error of a command-line tool itself, such as a server that does not start. It is no evidence of a fault in the
/// lock.
package struct ToolFailure: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}
