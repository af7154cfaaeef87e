// Kills `redlock run` in the moment in which somebody tells the guard whom to end, preloaded into `redlock`. Linux only.
#define _GNU_SOURCE
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static pid_t redlock;

__attribute__((constructor)) static void remember(void) {
    // Not in the programs that it starts.
    if (strcmp(program_invocation_short_name, "redlock") == 0) redlock = getpid();
}

ssize_t write(int descriptor, const void *bytes, size_t count) {
    const char *text = bytes;
    size_t digits = 0;
    while (digits < count && text[digits] >= '0' && text[digits] <= '9') digits++;
    // The guard's first orders: a process group, and two flags.
    const char flags[] = " 1 1\n";
    if (redlock && digits > 0 && digits + strlen(flags) == count && memcmp(text + digits, flags, strlen(flags)) == 0) {
        kill(redlock, SIGKILL);
        while (getppid() == redlock) usleep(1000);
    }
    return syscall(SYS_write, descriptor, bytes, count);
}
