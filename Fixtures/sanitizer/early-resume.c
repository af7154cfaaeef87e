// Shows ThreadSanitizer that a task goes on only after its continuation was resumed.
//
// Swift's runtime declares that order when it schedules the task. If another thread resumes the continuation before the
// task has suspended, the task goes on at once, and the runtime declares nothing. Every use of the result would then be
// reported as a race. This function takes the place of the runtime's, and adds the declaration to that path.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <sanitizer/tsan_interface.h>

#define SWIFT_ASYNC __attribute__((swiftasynccall))
#define CONTEXT __attribute__((swift_async_context))

struct async_context;
typedef SWIFT_ASYNC void async_function(struct async_context *context CONTEXT);

// The start of every async frame in Swift's ABI.
struct async_context {
    struct async_context *parent;
    async_function *resume_parent;
};

__attribute__((swiftcall)) void *swift_task_getCurrent(void);
SWIFT_ASYNC void swift_continuation_await(struct async_context *context);

static __typeof__(swift_continuation_await) *real_await;
// A task that does suspend has its own copy of `resume_parent`, so only the same thread reads this, at once.
static _Thread_local async_function *real_resume_parent;

__attribute__((constructor)) static void find_real_function(void) {
    real_await = dlsym(RTLD_NEXT, "swift_continuation_await");
}

SWIFT_ASYNC static void go_on_at_once(struct async_context *context CONTEXT) {
    __tsan_acquire(swift_task_getCurrent());
    return real_resume_parent(context);
}

SWIFT_ASYNC void swift_continuation_await(struct async_context *context) {
    real_resume_parent = context->resume_parent;
    context->resume_parent = go_on_at_once;
    return real_await(context);
}
