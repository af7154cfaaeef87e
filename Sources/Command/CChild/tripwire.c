// Makes Linux kill the command's group when the guard dies. `killall -9 /usr/bin/redlock` kills both `redlock` and its guard, which share
// an executable, so no process of ours is left to do that.
//
// The guard holds both ends of a socket pair, and each end asks for SIGKILL in place of SIGIO. Whichever end closes first trips the other.
#define _GNU_SOURCE
#include "internal.h"

#include <fcntl.h>
#include <sys/socket.h>

static int ends[2] = {-1, -1};

void child_arm_tripwire(pid_t group) {
#ifdef __linux__
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) return;
    for (int end = 0; end < 2; end++) {
        if (fcntl(ends[end], F_SETSIG, SIGKILL) == 0 && fcntl(ends[end], F_SETOWN, -group) == 0) fcntl(ends[end], F_SETFL, O_ASYNC);
    }
#else
    (void)group;
#endif
}

void child_disarm_tripwire(void) {
    for (int end = 0; end < 2; end++) fcntl(ends[end], F_SETFL, 0);
}
