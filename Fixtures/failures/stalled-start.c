// Delays the guard of `redlock run` by 4 s before it starts the command, preloaded into `redlock`. Linux only.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

static pid_t redlock;

__attribute__((constructor)) static void remember(void) {
    // Not in the programs that it starts.
    if (strcmp(program_invocation_short_name, "redlock") == 0) redlock = getpid();
}

pid_t fork(void) {
    pid_t (*next)(void) = dlsym(RTLD_NEXT, "fork");
    if (redlock && getppid() == redlock) sleep(4);
    return next();
}
