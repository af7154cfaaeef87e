import RedlockNode

#if Services || ServiceLifecycle
import ServiceLifecycle
#endif

/// The graceful shutdown of the `ServiceGroup` around a call, if there is one.
///
/// From then on, calls still take free locks, but wait for none, if ``RedlockConfiguration/waitsThroughShutdown`` is off. Bodies may finish,
/// except those of leaders.
enum GracefulShutdown {
    #if Services || ServiceLifecycle
    static var hasBegun: Bool { Task.isShuttingDownGracefully }

    /// Runs `operation`, and calls `handler` if the shutdown begins meanwhile, or has begun already.
    static func watch<Value>(_ operation: () async -> Value, onBegin handler: @escaping @Sendable () -> Void) async -> Value {
        await withGracefulShutdownHandler(operation: operation, onGracefulShutdown: handler)
    }

    /// Runs `operation`, and cancels it when the shutdown begins.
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

    static func error(_ resource: String) -> RedlockError {
        RedlockError(
            .cancelled, "the service is shutting down, so the call waits no longer for \"\(NodeFault.safe(resource))\"", resource: resource)
    }
}
