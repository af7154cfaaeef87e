// Hides the kernel's lists of children, as on a Linux without CONFIG_PROC_CHILDREN. Preloaded into `redlock`.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <string.h>

int open(const char *path, int flags, ...) {
    if (strncmp(path, "/proc/", 6) == 0 && strstr(path, "/children")) {
        errno = ENOENT;
        return -1;
    }
    va_list rest;
    va_start(rest, flags);
    int mode = flags & O_CREAT ? va_arg(rest, int) : 0;
    va_end(rest);
    return openat(AT_FDCWD, path, flags, mode);
}
