// Shows ThreadSanitizer how Swift's `Mutex` passes from one thread to another on Linux.
//
// The uncontended path of a Mutex is inlined, so the sanitizer sees it. The contended path is a futex call in the
// standard library, which is not instrumented, so correctly locked accesses would be reported as races. These functions
// take the place of that path, call it, and declare the order that it guarantees. Unlike a suppression, they hide no
// real race.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <sanitizer/tsan_interface.h>
#include <stdint.h>

#define LOCK_SLOW "$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF"
#define UNLOCK_SLOW "$s15Synchronization12_MutexHandleV11_unlockSlowyyF"
#define SWIFT_METHOD __attribute__((swiftcall))
#define SELF __attribute__((swift_context))

SWIFT_METHOD void lock_slow(uint32_t thread, void *mutex SELF) __asm__(LOCK_SLOW);
SWIFT_METHOD void unlock_slow(void *mutex SELF) __asm__(UNLOCK_SLOW);

static __typeof__(lock_slow) *real_lock_slow;
static __typeof__(unlock_slow) *real_unlock_slow;

__attribute__((constructor)) static void find_real_functions(void) {
    real_lock_slow = dlsym(RTLD_NEXT, LOCK_SLOW);
    real_unlock_slow = dlsym(RTLD_NEXT, UNLOCK_SLOW);
}

SWIFT_METHOD void lock_slow(uint32_t thread, void *mutex SELF) {
    real_lock_slow(thread, mutex);
    __tsan_acquire(mutex);
}

SWIFT_METHOD void unlock_slow(void *mutex SELF) {
    __tsan_release(mutex);
    real_unlock_slow(mutex);
}
