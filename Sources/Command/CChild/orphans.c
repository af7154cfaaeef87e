// The guard's regular looks at its children, which tell a daemon from a step whose parent has just been killed.
//
// Both are orphans in another session, and no signal tells of an adoption. So an orphan is *settled*, and counts as having detached on
// purpose, once the guard has seen it twice.
//
// SIGPIPE needs no such wait. It kills only the command, as in `redlock run … | grep -q started`, so it makes orphans only of the command's
// own children. The guard remembers those, and settles all other orphans at once.
#include "internal.h"

#include <stdlib.h>
#include <string.h>

/// A child of the command counts as a step after this many looks. A younger one may be a server that was just started with `setsid … &`.
enum { LOOKS_AT_STEP = 3 };

/// The command's children at the latest looks, the oldest first.
static struct child_list steps[LOOKS_AT_STEP];
/// Set if the command may have had children that `steps` lacks.
static bool has_unknown_steps;

static void sight(struct child_run *run, pid_t child) {
    if (child < PID_LIMIT && run->sightings[child] < SETTLED) run->sightings[child]++;
}

static void remember_steps(struct child_run *run) {
    struct child_list latest = {0};
    struct child_process command;
    // Reading a list for each thread would cost too much for a large server.
    bool has_one_thread = child_read_process(run->command, &command) && command.threads <= 1;
    has_unknown_steps = !has_one_thread || !child_read_children(run->command, run->command, &latest);
    free(steps[0].numbers);
    memmove(steps, steps + 1, sizeof steps - sizeof *steps);
    steps[LOOKS_AT_STEP - 1] = latest;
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
    struct child_list orphans = {0};
    child_read_children(run->guard, run->guard, &orphans);
    for (int index = 0; index < orphans.count; index++) sight(run, orphans.numbers[index]);
    free(orphans.numbers);
    if (!has_unknown_steps) remember_steps(run);
    return TICK;
}

void child_settle_orphans_after_broken_pipe(struct child_run *run) {
    if (has_unknown_steps || !child_lists_children()) return;
    struct child_list orphans = {0};
    child_read_children(run->guard, run->guard, &orphans);
    for (int index = 0; index < orphans.count; index++) {
        pid_t orphan = orphans.numbers[index];
        if (!child_contains(steps[0].numbers, steps[0].count, orphan)) run->sightings[orphan] = SETTLED;
    }
    free(orphans.numbers);
}
