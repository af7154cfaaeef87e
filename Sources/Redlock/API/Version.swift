extension Redlock {
    /// The version of this library and its commands. The tag of a release has the same name.
    public static let version = "0.1.0"
}
