// The state of this process, and what its forked copies do with it.
#include "internal.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/prctl.h>
#include <sys/syscall.h>
#endif

static char **own_arguments;
/// The end of the memory that holds the arguments.
static char *arguments_end;

char **child_own_arguments(void) { return own_arguments; }

// glibc and Darwin pass the arguments of main to constructors. musl does not.
#if defined(__GLIBC__) || defined(__APPLE__)
__attribute__((constructor)) static void keep_arguments(int count, char **arguments) {
    own_arguments = arguments;
    if (count > 0) arguments_end = arguments[count - 1] + strlen(arguments[count - 1]);
}
#endif

void child_rename(const char *name) {
#ifdef __linux__
    prctl(PR_SET_NAME, name, 0, 0, 0);
#endif
    // strncpy fills the rest with zeros.
    if (arguments_end) strncpy(own_arguments[0], name, (size_t)(arguments_end - own_arguments[0]));
}

bool child_ignores(int signal) {
    // Reads the disposition without setting it, because a signal that arrives at this moment must not be lost.
    struct sigaction action;
    return sigaction(signal, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

int child_open_pipe(int ends[2]) {
    if (pipe(ends) != 0) return errno;
    for (int end = 0; end < 2; end++) fcntl(ends[end], F_SETFD, FD_CLOEXEC);
    return 0;
}

pid_t child_fork(void) {
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    pid_t child = fork();
    int error = errno;
    if (child != 0) pthread_sigmask(SIG_SETMASK, &before, NULL);
    errno = error;
    return child;
}

void child_leave_group(unsigned ignored) {
    setpgid(0, 0);
    for (int number = 1; number < 32; number++) {
        // Setting SIG_IGN first discards signals that have arrived in the old group: `redlock` forwards these itself.
        signal(number, SIG_IGN);
        if (!(ignored >> number & 1)) signal(number, SIG_DFL);
    }
}

void child_keep_only(int descriptor) {
    dup2(descriptor, 0);
#ifdef SYS_close_range
    if (syscall(SYS_close_range, 1, ~0u, 0) == 0) return;
#endif
    for (int open = 1; open < 1024; open++) close(open);
}
