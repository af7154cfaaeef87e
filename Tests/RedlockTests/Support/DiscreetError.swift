/// An error that keeps private data out of its description, as those of PostgresNIO do.
struct DiscreetError: Error, CustomStringConvertible, CustomDebugStringConvertible {
    let description = "a query has failed"
    let debugDescription = "duplicate key alice"
}
