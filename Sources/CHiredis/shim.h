#if __has_include(<hiredis/read.h>)
// The library uses only hiredis' reply parser. SwiftNIO does the networking.
#include <hiredis/read.h>
// redlock-bench uses the full hiredis client as a baseline.
#include <hiredis/hiredis.h>

/// Sets the callbacks for RESP3 doubles and booleans, which exist only from hiredis 1.0 on. This is C because Swift
/// cannot test whether a struct has a field.
static inline void redlock_set_resp3_callbacks(
    redisReplyObjectFunctions *functions, void *(*createDouble)(const redisReadTask *, double, char *, size_t),
    void *(*createBool)(const redisReadTask *, int)) {
#ifdef REDIS_REPLY_BOOL
    functions->createDouble = createDouble;
    functions->createBool = createBool;
#else
    (void)functions;
    (void)createDouble;
    (void)createBool;
#endif
}
#else
#error "hiredis is missing for the target of this build. Install it with: apt-get install libhiredis-dev, dnf install hiredis-devel, or brew install hiredis. Cross builds and the Static Linux SDK do not see an installed hiredis: build in a container of the target's system instead, with --static-swift-stdlib."
#endif
