#if canImport(Darwin)
import Darwin
#elseif canImport(Musl)
import Musl
#else
import Glibc
#endif

/// Starts POSIX threads and reports failure. Foundation and Dispatch do not report that the system refused a thread.
package enum SystemThread {
    private final class Body {
        let run: @Sendable () -> Void

        init(_ run: @escaping @Sendable () -> Void) { self.run = run }
    }

    /// Starts a detached thread that calls `run` and then exits.
    ///
    /// - Returns: 0, or the error number of `pthread_create`.
    package static func start(_ run: @escaping @Sendable () -> Void) -> Int32 {
        #if canImport(Darwin)
        var thread: pthread_t?
        #else
        var thread = pthread_t()
        #endif
        let body = Unmanaged.passRetained(Body(run))
        let errorNumber = pthread_create(
            &thread, nil,
            { context in
                pthread_detach(pthread_self())
                // Only some platforms declare the context as optional.
                if let context = context as UnsafeMutableRawPointer? {
                    Unmanaged<Body>.fromOpaque(context).takeRetainedValue().run()
                }
                return nil
            }, body.toOpaque())
        if errorNumber != 0 { body.release() }
        return errorNumber
    }
}
