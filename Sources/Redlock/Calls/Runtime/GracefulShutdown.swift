#if Services || ServiceLifecycle
import ServiceLifecycle
#endif

/// Observes the graceful shutdown of the `ServiceGroup` around the calling task. Without the `ServiceLifecycle` package
/// trait, a shutdown never begins.
///
/// Running bodies may finish, except those of leaders. `ShutdownPolicy` says what becomes of a wait.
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
}
