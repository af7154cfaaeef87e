// Finds, claims and signals the work of a run. `redlock` and its guard both call this, so either can finish what the other has begun.
//
// A process is signalled only right after a reading of the table, while its number cannot be a stranger's yet.
#include "internal.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

/// What a reading of the table is for.
struct reading {
    /// Whether to claim the work, and to note the daemons.
    bool claims;
    /// Whether a signal may just have made orphans, which are then no daemons.
    bool follows_signal;
    /// Higher process IDs get no new claims.
    pid_t last_pid;
};

static const struct reading LOOK = {0}, CLAIM_BEFORE = {true, false, PID_LIMIT}, CLAIM_AFTER = {true, true, PID_LIMIT};

/// The command's process group, or 0 if that is gone.
static pid_t present_group(struct child_run *run) {
    pid_t group = run->group;
    // No new process gets the number of a group that still exists.
    if (group != 0 && run->has_ended && (child_exists(group) || !child_exists(-group))) run->group = 0;
    return run->group;
}

static bool spares_nohup(struct child_run *run) { return run->spares_nohup || run->guard_spares_nohup; }

static bool ignores_hang_up(struct child_run *run, const struct child_process *row) {
    return (row->ignored >> (SIGHUP - 1) & 1) && !run->inherits_ignored_hang_up;
}

static bool has_claim(struct child_run *run, pid_t process) { return process > 0 && run->claims[process].generation == run->generation; }

static bool is_claimed(struct child_run *run, const struct child_process *row) {
    return has_claim(run, row->pid) && run->claims[row->pid].start == (uint32_t)row->start;
}

/// A session has the claim of its leader, which outlasts that process.
static bool is_session_claimed(struct child_run *run, struct child_table table, pid_t session) {
    int leader = child_index(table, session);
    return leader < 0 ? has_claim(run, session) : is_claimed(run, &table.rows[leader]);
}

bool child_is_session_of_work(struct child_run *run, pid_t session) {
    return session == run->session || (run->has_claims && has_claim(run, session));
}

void child_count_end(struct child_run *run, pid_t child) {
    if (!child_is_session_of_work(run, getsid(child))) return;
    struct child_process row;
    if (!spares_nohup(run) || !child_read_process(child, &row) || !ignores_hang_up(run, &row)) run->reaped_count++;
}

static void claim(struct child_run *run, pid_t process, long long start) {
    run->claims[process].start = (uint32_t)start;
    run->claims[process].generation = run->generation;
}

/// Whether a signal may have killed the command before anything was claimed, as when `pkill -f` matches both the command and `redlock`.
static bool has_died_unannounced(struct child_run *run, struct child_table table) {
    int command = child_index(table, run->command);
    return !run->has_claims && !run->has_exited && (command < 0 || !table.rows[command].is_alive);
}

/// Whether a process is a child of the root, or will be as soon as a nested guard notices the death of its `redlock`.
static bool is_left_to_root(struct child_run *run, struct child_table table, const struct child_process *row) {
    if (row->parent == run->root) return true;
    int index = child_index(table, row->parent);
    if (index < 0) return false;
    const struct child_process *parent = &table.rows[index];
    return parent->is_guard && parent->parent == run->root && (parent->ignored >> (GUARD_LEAVING_MARK - 1) & 1);
}

static bool is_known_orphan(struct child_run *run, const struct child_process *row) {
    return run->sightings[row->pid] >= SETTLED || run->nested_daemons[row->pid] == (uint32_t)row->start;
}

static void judge(struct child_run *run, struct reading reading, struct child_table table, struct verdict *verdicts, pid_t *sessions) {
    bool distrusts_orphans = reading.follows_signal || (reading.claims && has_died_unannounced(run, table));
    // Reading the claims touches their pages.
    for (int index = 0; run->has_claims && index < table.count; index++) verdicts[index].is_claimed = is_claimed(run, &table.rows[index]);
    child_mark_descendants(run, table, verdicts);
    for (int index = 0; index < table.count; index++) {
        const struct child_process *row = &table.rows[index];
        struct verdict *verdict = &verdicts[index];
        if (!verdict->is_descendant) continue;
        verdict->has_claimed_session = run->has_claims && is_session_claimed(run, table, row->session);
        bool is_distrusted = distrusts_orphans && is_left_to_root(run, table, row) && row->pid <= reading.last_pid;
        verdict->is_fresh_orphan = is_distrusted && !is_known_orphan(run, row);
        if (!spares_nohup(run)) continue;
        verdict->is_under_nohup = ignores_hang_up(run, row) || child_has_nohup_variable(row->pid);
    }
    if (spares_nohup(run)) child_mark_idle_helpers(run, table, verdicts);
    child_mark_work(run, table, verdicts, sessions);
}

static void record(struct child_run *run, pid_t last_pid, struct child_table table, const struct verdict *verdicts) {
    run->has_claims = true;
    for (int index = 0; index < table.count; index++) {
        const struct child_process *row = &table.rows[index];
        if (!row->is_alive || !verdicts[index].is_descendant || row->pid > last_pid) continue;
        if (verdicts[index].is_work) {
            claim(run, row->pid, row->start);
            if (row->session > 0 && !row->is_guard && child_index(table, row->session) < 0) claim(run, row->session, 0);
            continue;
        }
        // The daemons of a nested run come to the root when that run's guard ends.
        int parent = child_index(table, row->parent);
        if (row->parent == run->root || (parent >= 0 && table.rows[parent].is_guard)) run->sightings[row->pid] = SETTLED;
    }
}

static struct child_work survey(struct child_run *run, struct reading reading) {
    struct child_work work = {0};
    if (run->is_over) return work;
    unsigned reaped_count = run->reaped_count;
    // The listener is no descendant of the guard, but may be all that is left of the command's group.
    struct child_table table = child_read_table(run->listener);
    work.is_incomplete = run->reaped_count != reaped_count;
    pid_t group = present_group(run);
    struct verdict *verdicts = calloc((size_t)table.count + 1, sizeof *verdicts);
    pid_t *sessions = calloc((size_t)table.count + 1, sizeof *sessions);
    bool is_group_visible = false;
    if (table.rows && verdicts && sessions) {
        judge(run, reading, table, verdicts, sessions);
        if (reading.claims) record(run, reading.last_pid, table, verdicts);
        work.table.rows = table.rows;
        for (int index = 0; index < table.count; index++) {
            struct child_process row = table.rows[index];
            bool is_member = group != 0 && row.group == group;
            is_group_visible |= is_member;
            work.is_incomplete |= verdicts[index].is_work && !row.is_alive && row.parent == run->root;
            if (!verdicts[index].is_work || !row.is_alive) continue;
            work.table.rows[work.table.count++] = row;
            work.has_group |= is_member;
            work.has_steps |= !is_member;
        }
    } else {
        free(table.rows);
    }
    // /proc may be missing, or hide the processes of other users.
    if (group != 0 && !is_group_visible) work.has_group = child_exists(-group);
    free(verdicts);
    free(sessions);
    return work;
}

struct child_work child_find_work(struct child_run *run) {
    struct child_work work = survey(run, LOOK);
    if (work.has_group || work.has_steps) return work;
    // A reading misses a process whose parent has started it and died meanwhile.
    free(work.table.rows);
    return survey(run, LOOK);
}

void child_claim_work(struct child_run *run) { free(survey(run, CLAIM_AFTER).table.rows); }

/// Claims what was forked between the last reading and a signal. Later processes are left out, because the answer to the signal may be to
/// start a daemon, as when a backup script restarts a service.
static void claim_stragglers(struct child_run *run, pid_t last_pid) {
    free(survey(run, (struct reading){true, true, last_pid}).table.rows);
}

void child_forget_claims(struct child_run *run) {
    run->generation++;
    run->has_claims = false;
}

static bool is_allowed(pid_t target, int number) { return kill(target, number) == 0 || errno != EPERM; }

bool child_signal_group(struct child_run *run, int number) {
    pid_t group = present_group(run);
    if (group == 0) return true;
    // A signal for the whole group lets no fork escape, but would reach the members under nohup. Only SIGCONT may.
    struct child_table work = spares_nohup(run) && number != SIGCONT ? survey(run, LOOK).table : (struct child_table){0};
    bool is_any_denied = !work.rows && !is_allowed(-group, number);
    for (int index = 0; index < work.count; index++) {
        if (work.rows[index].group == group) is_any_denied |= !is_allowed(work.rows[index].pid, number);
    }
    free(work.rows);
    return !is_any_denied;
}

bool child_ask_group_to_end(struct child_run *run, int number) {
    struct child_work work = survey(run, CLAIM_BEFORE);
    free(work.table.rows);
    pid_t last_pid = child_last_pid();
    bool is_delivered = child_signal_group(run, number);
    claim_stragglers(run, last_pid);
    return is_delivered || !work.has_group;
}

bool child_terminate_steps(struct child_run *run) {
    // A second SIGTERM would disturb the steps' clean-up.
    if (atomic_exchange(&run->has_terminated_steps, true)) return false;
    struct child_work work = survey(run, CLAIM_BEFORE);
    pid_t last_pid = child_last_pid();
    for (int index = 0; index < work.table.count; index++) {
        const struct child_process *row = &work.table.rows[index];
        // A nested run's guard would forward the signal to that run, which gets its own.
        if (row->group == run->group || row->is_guard) continue;
        // A group is signalled whole only if work leads it, because a step may have joined the group of our caller.
        bool is_whole = !spares_nohup(run) && child_index(work.table, row->group) >= 0;
        if (is_whole && row->pid != row->group) continue;
        pid_t target = is_whole ? -row->group : row->pid;
        kill(target, SIGTERM);
        // A stopped process handles SIGTERM only after SIGCONT.
        kill(target, SIGCONT);
    }
    free(work.table.rows);
    if (work.has_steps) claim_stragglers(run, last_pid);
    return work.has_steps;
}

static void kill_all(struct child_run *run, struct child_table work) {
    pid_t own_group = getpgid(run->redlock);
    // All stop first, so that no script answers the death of its step with another.
    for (const struct child_process *row = work.rows; row < work.rows + work.count; row++) {
        if (!row->is_guard) kill(row->pid, SIGSTOP);
    }
    for (const struct child_process *row = work.rows; row < work.rows + work.count; row++) {
        kill(row->pid, row->is_guard ? GUARD_KILL_ORDER : SIGKILL);
        if (row->is_guard) kill(row->pid, SIGCONT);
        // A step may have forked and exited since the reading, but no fork escapes a signal for its group.
        bool has_step_group = row->group > 1 && row->group != run->group && row->group != own_group && row->group != run->guard;
        // A step may also have joined the group of our caller.
        bool has_foreign_leader = child_index(work, row->group) < 0 && child_exists(row->group);
        if (has_step_group && !has_foreign_leader && !row->is_guard && !spares_nohup(run)) kill(-row->group, SIGKILL);
    }
    free(work.rows);
}

bool child_kill_work(struct child_run *run) {
    // The group must neither work nor start steps while the table is read, but its death would orphan the steps.
    child_signal_group(run, SIGSTOP);
    struct child_work work = survey(run, CLAIM_BEFORE);
    kill_all(run, work.table);
    bool is_delivered = child_signal_group(run, SIGKILL);
    // Steps may have forked since the reading.
    kill_all(run, survey(run, CLAIM_AFTER).table);
    return is_delivered || !work.has_group;
}
