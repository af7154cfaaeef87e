// The clocks of a machine that was suspended for an hour, and that chrony has slowed down by 10 s in all. Preloaded into a client. Linux only.
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now) {
    int result = syscall(SYS_clock_gettime, clock, now);
    if (clock == CLOCK_MONOTONIC || clock == CLOCK_BOOTTIME) now->tv_sec -= 10;
    if (clock == CLOCK_BOOTTIME) now->tv_sec += 3600;
    return result;
}
