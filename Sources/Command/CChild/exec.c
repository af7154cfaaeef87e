// The last steps before the command's program starts.
#include "internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/// Writes a number in decimal, with a terminating zero. snprintf is not async-signal-safe.
static void write_number(char *text, pid_t number) {
    char digits[12];
    int count = 0;
    do digits[count++] = (char)('0' + number % 10);
    while (number /= 10);
    while (count > 0) *text++ = digits[--count];
    *text = 0;
}

/// Replaces the pid of `redlock` in an environment variable by the pid of this process, and returns whether it was there.
///
/// systemd uses such variables to name the process that may use its sockets or its watchdog.
static bool pass_on(char **environment, const char *variable, pid_t redlock, char entry[32]) {
    size_t length = strlen(variable);
    for (; *environment; environment++) {
        if (strncmp(*environment, variable, length) != 0 || atoi(*environment + length) != redlock) continue;
        strcpy(entry, variable);
        write_number(entry + length, getpid());
        *environment = entry;
        return true;
    }
    return false;
}

static void remove_variable(char **environment, const char *variable) {
    char **kept = environment;
    for (; *environment; environment++) {
        if (strncmp(*environment, variable, strlen(variable)) != 0) *kept++ = *environment;
    }
    *kept = NULL;
}

int child_execute(const char *path, char **arguments, char **environment, pid_t redlock) {
    char sockets[32], watchdog[32];
    // Newer versions of systemd name `redlock` a second time, in a variable that sd_listen_fds(3) checks only if it is set.
    if (pass_on(environment, "LISTEN_PID=", redlock, sockets)) remove_variable(environment, "LISTEN_PIDFDID=");
    pass_on(environment, "WATCHDOG_PID=", redlock, watchdog);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    execve(path, arguments + 1, environment);
    if (errno != ENOEXEC) return errno;
    // A script without a shebang line. Shells, execvp and nohup run it with sh.
    arguments[0] = "sh";
    arguments[1] = (char *)path;
    execve("/bin/sh", arguments, environment);
    return ENOEXEC;
}
