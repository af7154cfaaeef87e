// Decides which processes must not outlive the lock. Pure.
//
// The *work* of a run is the command and all its descendants, except daemons. A *daemon* has left the session, and its parent has
// exited, as after `setsid -f` or a double fork. A new session alone makes no daemon, because `su -c` starts one for a program that it
// waits for. An orphan is no daemon while other work shares its session.
//
// Ending a run kills parents, and would thus turn their children into daemons. So the work is *claimed* before it is signalled, and
// claimed work stays work. Ctrl-C and a stranger's signal come without warning. After those, only an orphan that the guard has known for
// a moment is a daemon.
//
// Programs under nohup are spared too, with their descendants and pipelines, but only when `redlock` says so. Any step of a script may
// ignore SIGHUP, and must still end with an interrupted script.
//
// The signs of nohup are an ignored SIGHUP, and on Linux the variable that bash and zsh set. Without that variable, a program stays work if
// it installs a handler for SIGHUP, or if the command or the caller of `redlock` ignores SIGHUP too.
//
// The idle helpers of git and ssh (see idle_helpers.c) are spared whenever programs under nohup are.
#include "internal.h"

bool child_contains(const pid_t *processes, int count, pid_t process) {
    for (int index = 0; index < count; index++) {
        if (processes[index] == process) return true;
    }
    return false;
}

/// The verdict on a process, which is all false if the table lacks it.
static struct verdict verdict_on(pid_t process, struct child_table table, const struct verdict *verdicts) {
    int index = child_index(table, process);
    return index < 0 ? (struct verdict){0} : verdicts[index];
}

/// Whether a process is an adopted orphan, or the command.
static bool is_child_of_root(const struct child_run *run, const struct child_process *row) {
    if (row->parent != run->root) return false;
    // A caller that starts `redlock` by exec may leave children to it, as bash does for `> >(tee log)`. Those are older than the guard.
    return run->root == run->guard || row->start > run->guard_start || (row->start == run->guard_start && row->pid > run->guard);
}

void child_mark_descendants(const struct child_run *run, struct child_table table, struct verdict *verdicts) {
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        for (int index = 0; index < table.count; index++) {
            const struct child_process *row = &table.rows[index];
            if (verdicts[index].is_descendant || row->pid == run->listener) continue;
            bool has_line = is_child_of_root(run, row) || verdict_on(row->parent, table, verdicts).is_descendant;
            // Where the guard cannot adopt orphans, only their claims and groups lead to them.
            bool has_group = (run->group != 0 && row->group == run->group) || verdict_on(row->group, table, verdicts).is_descendant;
            if (has_line || has_group || verdicts[index].is_claimed) has_grown = verdicts[index].is_descendant = true;
        }
    }
}

static void mark_spared(const struct child_run *run, struct child_table table, struct verdict *verdicts) {
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        for (int index = 0; index < table.count; index++) {
            const struct child_process *row = &table.rows[index];
            struct verdict *verdict = &verdicts[index];
            bool is_command = row->pid == run->command && !run->has_ended;
            if (!verdict->is_descendant || verdict->is_spared || verdict->is_claimed || is_command) continue;
            struct verdict parent = verdict_on(row->parent, table, verdicts);
            bool begins_nohup = verdict->is_under_nohup && !parent.is_under_nohup;
            bool follows_spared = parent.is_spared || verdict_on(row->group, table, verdicts).is_spared;
            if (begins_nohup || verdict->is_idle_helper || follows_spared) has_grown = verdict->is_spared = true;
        }
    }
}

void child_mark_work(const struct child_run *run, struct child_table table, struct verdict *verdicts, pid_t *sessions) {
    mark_spared(run, table, verdicts);
    int session_count = 0;
    sessions[session_count++] = run->session;
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        for (int index = 0; index < table.count; index++) {
            const struct child_process *row = &table.rows[index];
            struct verdict *verdict = &verdicts[index];
            if (!verdict->is_descendant || verdict->is_spared || verdict->is_work) continue;
            int parent = child_index(table, row->parent);
            // The guard of a nested run has adopted that run's daemons.
            bool is_attached = parent >= 0 && verdicts[parent].is_work && !table.rows[parent].is_guard;
            bool was_attached = verdict->is_claimed || verdict->has_claimed_session || verdict->is_fresh_orphan;
            bool shares_session = child_contains(sessions, session_count, row->session);
            // A guard that has lost its `redlock` may have a session of its own, but is still ending that run's work.
            bool is_ending_guard = row->is_guard && is_child_of_root(run, row);
            if (!is_attached && !was_attached && !shares_session && !is_ending_guard) continue;
            has_grown = verdict->is_work = true;
            // The middle process of a double fork may linger as a zombie in the daemon's session, and so may the guard of a daemon's run.
            if (row->is_alive && !row->is_guard && !shares_session) sessions[session_count++] = row->session;
        }
    }
}
