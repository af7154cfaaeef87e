// The guard's regular looks at its children, which tell a daemon from a step whose parent has just been killed.
//
// Both are orphans in another session, and no signal tells of an adoption. So an orphan is *settled*, and counts as having detached on
// purpose, once the guard has seen it twice.
//
// SIGPIPE needs no such wait. It kills one writer at a time, as in `redlock run … | grep -q started`, so the command's death makes orphans
// only of its own children. The guard remembers those. All other orphans had lost their parents before, and are settled at once.
#include "internal.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/// A child of the command counts as a step after this many looks. A younger one may be a server that was just started with `setsid … &`.
enum { LOOKS_AT_STEP = 3 };

/// Each thread has its own list of children, and reading those of a large server at every look would cost too much.
enum { THREAD_LIMIT = 32 };

/// The command's children at the latest looks, the oldest first.
static struct look {
    struct child_list steps;
    bool has_failed;
} looks[LOOKS_AT_STEP];

static struct child_list read_orphans(struct child_run *run) {
    struct child_list orphans = {0};
    child_read_children(&(struct child_process){.pid = run->guard, .threads = 1}, &orphans);
    return orphans;
}

/// Whether a settled orphan is a daemon, as far as that shows without a reading of the table.
static bool is_surely_daemon(struct child_run *run, pid_t child) {
    pid_t session = getsid(child);
    if (session <= 0 || child_is_session_of_work(run, session)) return false;
    // Any other leader may be work, which makes its whole session work.
    return session == child || run->sightings[session] == ANNOUNCED || !child_exists(session);
}

static void sight(struct child_run *run, pid_t child) {
    if (child >= PID_LIMIT) return;
    if (run->sightings[child] < SETTLED) run->sightings[child]++;
    if (run->sightings[child] != SETTLED || !is_surely_daemon(run, child)) return;
    run->sightings[child] = ANNOUNCED;
    child_announce_daemon(child);
}

static void remember_steps(struct child_run *run) {
    struct look latest = {0};
    struct child_process command;
    bool is_cheap = child_read_process(run->command, &command) && command.threads <= THREAD_LIMIT;
    latest.has_failed = !is_cheap || !child_read_children(&command, &latest.steps);
    free(looks[0].steps.numbers);
    memmove(looks, looks + 1, sizeof looks - sizeof *looks);
    looks[LOOKS_AT_STEP - 1] = latest;
}

int child_sight_orphans(struct child_run *run) {
    if (!child_lists_children()) {
        // The whole table costs much more.
        struct child_table table = child_read_table(0);
        for (int index = 0; index < table.count; index++) {
            if (table.rows[index].parent == run->guard) sight(run, table.rows[index].pid);
        }
        free(table.rows);
        return 10 * TICK;
    }
    struct child_list orphans = read_orphans(run);
    for (int index = 0; index < orphans.count; index++) sight(run, orphans.numbers[index]);
    free(orphans.numbers);
    if (!run->has_ended) remember_steps(run);
    return TICK;
}

void child_settle_orphans_after_broken_pipe(struct child_run *run) {
    if (looks[0].has_failed || !child_lists_children()) return;
    struct child_list orphans = read_orphans(run);
    for (int index = 0; index < orphans.count; index++) {
        pid_t orphan = orphans.numbers[index];
        if (!child_contains(looks[0].steps.numbers, looks[0].steps.count, orphan)) run->sightings[orphan] = SETTLED;
    }
    free(orphans.numbers);
}
