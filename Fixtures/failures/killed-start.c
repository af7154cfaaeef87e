// Kills `redlock run` in the moment in which it has forked its guard, preloaded into `redlock`. Linux only.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

static pid_t redlock;

__attribute__((constructor)) static void remember(void) {
    // Not in the programs that it starts.
    if (strcmp(program_invocation_short_name, "redlock") == 0) redlock = getpid();
}

pid_t fork(void) {
    pid_t (*next)(void) = dlsym(RTLD_NEXT, "fork");
    pid_t child = next();
    if (child == 0 && redlock && getppid() == redlock) {
        kill(redlock, SIGKILL);
        while (getppid() == redlock) usleep(1000);
    }
    return child;
}
