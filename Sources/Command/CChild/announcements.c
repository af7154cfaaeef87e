// Tells the guards of outer runs about the daemons of a nested run.
//
// Those daemons are children of the nested guard, so no outer guard sees them. One kill can end both the nested run and the outer command,
// and the outer run would then take them for steps that have just lost their parents.
#include "internal.h"

#ifdef __linux__

#include <unistd.h>

/// Only real-time signals are queued, each with its value. `SIGRTMIN` would depend on the C library.
enum { ANNOUNCEMENT = 40 };

/// The value of the signal.
union announcement {
    struct {
        uint32_t pid, start;
    };
    union sigval value;
};

_Static_assert(sizeof(union announcement) == sizeof(union sigval), "an announcement must fit into a signal");

static struct child_run *hearing_run;

void child_announce_daemon(pid_t process) {
    struct child_process row;
    if (!child_read_process(process, &row)) return;
    union announcement announcement = {.pid = (uint32_t)process, .start = (uint32_t)row.start};
    for (pid_t ancestor = getppid(); ancestor > 1 && child_read_process(ancestor, &row); ancestor = row.parent) {
        // The signal would kill a script that only has the name of a guard.
        if (row.is_guard && (row.caught >> (GUARD_KILL_ORDER - 1) & 1)) sigqueue(ancestor, ANNOUNCEMENT, announcement.value);
    }
}

static void take_announcement(int number, siginfo_t *info, void *context) {
    (void)number, (void)context;
    union announcement announcement = {.value = info->si_value};
    if (info->si_code == SI_QUEUE && announcement.pid < PID_LIMIT) hearing_run->nested_daemons[announcement.pid] = announcement.start;
}

void child_hear_announcements(struct child_run *run, sigset_t *blocked) {
    hearing_run = run;
    sigaction(ANNOUNCEMENT, &(struct sigaction){.sa_sigaction = take_announcement, .sa_flags = SA_SIGINFO}, NULL);
    sigdelset(blocked, ANNOUNCEMENT);
}

#else

void child_announce_daemon(pid_t process) { (void)process; }

void child_hear_announcements(struct child_run *run, sigset_t *blocked) { (void)run, (void)blocked; }

#endif
