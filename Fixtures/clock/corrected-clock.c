// The clocks of a machine that was suspended for an hour, and that chrony slows down by a twelfth. Preloaded into a client. Linux only.
#define _GNU_SOURCE
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int64_t read_clock(clockid_t clock) {
    struct timespec now;
    syscall(SYS_clock_gettime, clock, &now);
    return now.tv_sec * 1000000000 + now.tv_nsec;
}

static int64_t start;

__attribute__((constructor)) static void begin(void) { start = read_clock(CLOCK_MONOTONIC); }

int clock_gettime(clockid_t clock, struct timespec *now) {
    if (!start || (clock != CLOCK_MONOTONIC && clock != CLOCK_BOOTTIME)) return syscall(SYS_clock_gettime, clock, now);
    int64_t lost = (read_clock(CLOCK_MONOTONIC) - start) / 12;
    int64_t nanoseconds = read_clock(clock) - lost + (clock == CLOCK_BOOTTIME ? 3600 * INT64_C(1000000000) : 0);
    now->tv_sec = nanoseconds / 1000000000;
    now->tv_nsec = nanoseconds % 1000000000;
    return 0;
}
