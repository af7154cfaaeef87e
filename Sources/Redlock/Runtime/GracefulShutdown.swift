import RedlockNode

#if Services || ServiceLifecycle
import ServiceLifecycle
#endif

/// Observes the graceful shutdown of the `ServiceGroup` around the calling task. Without the `ServiceLifecycle` package
/// trait, a shutdown never begins.
///
/// Once a shutdown has begun, calls still take free locks but wait for none, unless
/// ``RedlockConfiguration/waitsThroughShutdown`` is on. Running bodies may finish, except those of leaders.
enum GracefulShutdown {
    #if Services || ServiceLifecycle
    /// Whether the `ServiceGroup` around the calling task is shutting down.
    static var hasBegun: Bool { Task.isShuttingDownGracefully }

    /// Runs `operation`, and calls `handler` if the task's `ServiceGroup` begins a graceful shutdown meanwhile, or
    /// has already begun one.
    static func watch<Value>(_ operation: () async -> Value, onBegin handler: @escaping @Sendable () -> Void) async -> Value {
        await withGracefulShutdownHandler(operation: operation, onGracefulShutdown: handler)
    }

    /// Runs `operation`, and cancels it when the task's `ServiceGroup` begins a graceful shutdown.
    static func cancel(_ operation: @escaping @Sendable () async throws -> Void) async throws {
        try await cancelWhenGracefulShutdown(operation)
    }
    #else
    static var hasBegun: Bool { false }

    static func cancel(_ operation: @escaping @Sendable () async throws -> Void) async throws { try await operation() }

    static func watch<Value>(_ operation: () async -> Value, onBegin handler: @escaping @Sendable () -> Void) async -> Value {
        await operation()
    }
    #endif

    /// The `cancelled` error of a call whose wait for `resource` was ended by a graceful shutdown.
    static func error(_ resource: String) -> RedlockError {
        RedlockError(.cancelled, about: resource, "the service is shutting down, so the call waits no longer for \(.lockName)")
    }
}
