// Lets a call to the system fail, preloaded into `redlock`. Linux only. $FAILING_CALL names the call and says which time it fails, as in
// `socket 3`; `socket 3+` is all from the third on, and `socket 0` is none. The file $FAILING_CALL_LOG gets a line for each call.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>
#include <unistd.h>

static char name[32];
static int failing = -1, log_file = -1;
static char lasts;
static atomic_int count;

__attribute__((constructor)) static void read_variables(void) {
    const char *call = getenv("FAILING_CALL"), *path = getenv("FAILING_CALL_LOG");
    // Not in the programs that it starts.
    if (!call || !path || strcmp(program_invocation_short_name, "redlock") != 0) return;
    log_file = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    if (sscanf(call, "%31s %d%c", name, &failing, &lasts) < 2) abort();
}

static int fails(const char *call) {
    if (failing < 0 || strcmp(call, name) != 0) return 0;
    int number = ++count, is_refused = number == failing || (lasts && number > failing);
    if (write(log_file, is_refused ? "failed\n" : "passed\n", 7) != 7) abort();
    return is_refused;
}

// Some of these calls return the error, and others set errno.
#define RETURNS(call, code, parameters, ...)                                                                                           \
    int call parameters {                                                                                                              \
        static int(*next) parameters;                                                                                                  \
        if (!next) next = dlsym(RTLD_NEXT, #call);                                                                                     \
        return fails(#call) ? code : next(__VA_ARGS__);                                                                                \
    }
#define SETS_ERRNO(call, code, parameters, ...) RETURNS(call, (errno = code, -1), parameters, __VA_ARGS__)

RETURNS(pthread_create, EAGAIN, (pthread_t * thread, const pthread_attr_t *attributes, void *(*start)(void *), void *argument), thread,
        attributes, start, argument)
SETS_ERRNO(fork, EAGAIN, (void))
SETS_ERRNO(rename, EBUSY, (const char *from, const char *to), from, to)
SETS_ERRNO(socket, EMFILE, (int domain, int type, int protocol), domain, type, protocol)
SETS_ERRNO(pipe, EMFILE, (int ends[2]), ends)
SETS_ERRNO(pipe2, EMFILE, (int ends[2], int flags), ends, flags)
SETS_ERRNO(epoll_create, EMFILE, (int size), size)
SETS_ERRNO(epoll_create1, EMFILE, (int flags), flags)
SETS_ERRNO(eventfd, EMFILE, (unsigned start, int flags), start, flags)
SETS_ERRNO(timerfd_create, EMFILE, (int clock, int flags), clock, flags)
