import Foundation
import Synchronization

/// The Swift runtime's hook for jobs that would go to the global executor.
///
/// A process has one such hook, and other test libraries use it, too. So ours is installed only while some thread captures its tasks.
/// Jobs of all other threads go to the hook that was there before, which is restored at the end.
enum EnqueueHook {
    private typealias Enqueue = @convention(thin) (UnownedJob) -> Void
    private typealias Hook = @convention(thin) (UnownedJob, Enqueue) -> Void

    /// Hooks are kept as addresses, because Swift can't compare functions. 0 means no hook.
    private struct State {
        var users = 0
        var ownHook: UInt = 0
        var previousHook: UInt = 0
    }

    private static let state = Mutex(State())
    nonisolated(unsafe) private static let slot = dlsym(dlopen(nil, RTLD_LAZY), "swift_task_enqueueGlobal_hook")

    /// Set while a thread is inside the previous hook, which may have chained itself to ours.
    private static let forwardingKey: pthread_key_t = {
        var key = pthread_key_t()
        pthread_key_create(&key, nil)
        return key
    }()

    static var isSupported: Bool { slot != nil }

    /// Installs our hook, unless it is installed. Each call needs a call of `release`.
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

    private static func route(_ job: UnownedJob, _ enqueueGlobally: Enqueue) {
        if let tasks = CapturedTasks.current { return tasks.append(job) }
        let previousHook = state.withLock { $0.previousHook }
        guard previousHook != 0, pthread_getspecific(forwardingKey) == nil else { return enqueueGlobally(job) }
        pthread_setspecific(forwardingKey, UnsafeRawPointer(bitPattern: 1))
        unsafeBitCast(previousHook, to: Hook.self)(job, enqueueGlobally)
        pthread_setspecific(forwardingKey, nil)
    }
}
