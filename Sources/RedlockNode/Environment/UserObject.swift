/// Holds a user's object or closure, and releases it on `UserThreads`.
///
/// The last reference to a client's state is usually dropped on its event loop, which other clients share. A `deinit`
/// is user code too and may block: that of a log handler may flush a file.
package final class UserObject<Value: Sendable>: Sendable {
    private final class Storage: Sendable {
        let value: Value

        init(_ value: Value) { self.value = value }
    }

    /// The only reference to the user's object. It is unmanaged, so that the thread which runs this class's `deinit`
    /// holds no reference that could turn out to be the last one.
    private let storage: Unmanaged<Storage>

    package init(_ value: Value) { storage = .passRetained(Storage(value)) }

    /// The user's object. Never read it on an event loop.
    package var value: Value { withExtendedLifetime(self) { storage.takeUnretainedValue().value } }

    deinit {
        UserThreads.shared.run { [storage] in storage.release() }
    }
}
