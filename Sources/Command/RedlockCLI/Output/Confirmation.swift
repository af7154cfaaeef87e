import CommandOutput
import Foundation

/// Confirms a dangerous action by making the user type a name, which nobody does out of habit.
enum Confirmation {
    /// Whether standard input and standard error are terminals, so that the user can be prompted.
    static var isPossible: Bool { isatty(0) == 1 && isatty(2) == 1 }

    /// Prints the lines, and asks the user to confirm by typing `name`. Returns whether the user typed it, either
    /// verbatim or in the escaped form that the prompt shows.
    static func ask(_ lines: [String], for name: String) -> Bool {
        let shown = Escaping.name(name)
        // The prompt goes to standard error, because standard output carries the result. A failed write counts as no.
        do { try Terminal.error.write((lines + [""]).joined(separator: "\n") + "type \(shown) to go on: ") } catch {
            return false
        }
        let typed = StandardInput.nextLine()
        return typed == name || typed == shown
    }
}
