import Synchronization

#if canImport(Darwin)
import Darwin
#elseif canImport(Musl)
import Musl
#else
import Glibc
#endif

/// Intercepts jobs for the global executor through the Swift runtime's `swift_task_enqueueGlobal_hook`.
///
/// A process has one such hook, and other test libraries use it, too. So ours is installed only while some thread captures its tasks.
/// Jobs of all other threads go to the hook that was there before, which is restored at the end.
enum EnqueueHook {
    private typealias Enqueue = @convention(thin) (UnownedJob) -> Void
    private typealias Hook = @convention(thin) (UnownedJob, Enqueue) -> Void

    /// The number of capturing threads, and the two hooks. Hooks are stored as addresses, with 0 for none, because Swift
    /// cannot compare functions.
    private struct State {
        var users = 0
        var ownHook: UInt = 0
        var previousHook: UInt = 0
    }

    private static let state = Mutex(State())
    /// The address of the runtime's hook variable, or nil if this runtime does not export one.
    nonisolated(unsafe) private static let slot = dlsym(dlopen(nil, RTLD_LAZY), "swift_task_enqueueGlobal_hook")

    /// A thread-local flag that is set during a call of the previous hook. That hook may call ours in turn, and the flag
    /// prevents endless recursion.
    private static let forwardingKey: pthread_key_t = {
        var key = pthread_key_t()
        pthread_key_create(&key, nil)
        return key
    }()

    static var isSupported: Bool { slot != nil }

    /// Installs our hook, unless it is installed. Each call must be balanced by a call of `release`.
    static func retain() {
        guard let slot else { return }
        state.withLock { state in
            state.users += 1
            let installed = slot.load(as: UInt.self)
            guard installed == 0 || installed != state.ownHook else { return }
            state.previousHook = installed
            slot.assumingMemoryBound(to: Hook?.self).pointee = { job, enqueue in EnqueueHook.route(job, enqueue) }
            state.ownHook = slot.load(as: UInt.self)
        }
    }

    /// Restores the previous hook after the last user, unless another library has replaced ours meanwhile.
    static func release() {
        guard let slot else { return }
        state.withLock { state in
            state.users -= 1
            guard state.users == 0, slot.load(as: UInt.self) == state.ownHook else { return }
            slot.storeBytes(of: state.previousHook, as: UInt.self)
        }
    }

    /// The hook itself: passes a job to the calling thread's `CapturedTasks`, the previous hook, or the global executor.
    private static func route(_ job: UnownedJob, _ enqueueGlobally: Enqueue) {
        if let tasks = CapturedTasks.current {
            tasks.append(job)
            return
        }
        let previousHook = state.withLock { $0.previousHook }
        guard previousHook != 0, pthread_getspecific(forwardingKey) == nil else {
            enqueueGlobally(job)
            return
        }
        pthread_setspecific(forwardingKey, UnsafeRawPointer(bitPattern: 1))
        unsafeBitCast(previousHook, to: Hook.self)(job, enqueueGlobally)
        pthread_setspecific(forwardingKey, nil)
    }
}
