#ifndef CHILD_INTERNAL_H
#define CHILD_INTERNAL_H

#include "child.h"

#include <stddef.h>
#include <stdint.h>

// Other threads may have held locks at the time of a fork, so a forked process must not use stdio streams or the environment. It may
// allocate: glibc, musl and Darwin all keep malloc usable across a fork.

/// The guard's process name. It does not contain "redlock", so that `pkill -9 redlock` leaves the guard to end the work.
#define GUARD_NAME "lock-guard"

/// Tells the guard of a nested run to kill its work at once. Only that guard knows which of its orphans are work.
/// No script sends this signal to its parent.
#define GUARD_KILL_ORDER SIGVTALRM

/// A guard ignores this signal if it will leave its command running, as with `--on-lost ignore`. An outer run sees that in its table.
#define GUARD_LEAVING_MARK SIGPROF

/// No system has higher process IDs.
#define PID_LIMIT (1 << 22)

/// Milliseconds between two looks of the guard at the orphans, and at the clock, which jumps when the machine resumes.
enum { TICK = 100 };

/// How often the guard must have seen an orphan before that counts as having detached on purpose. A daemon that has detached
/// in the 200 ms before an unexpected signal ends with the run.
enum { SETTLED = 2 };
/// Replaces `SETTLED` once the outer runs have been told of the orphan.
enum { ANNOUNCED = SETTLED + 1 };

struct child_run {
    // Constant once the command has started.
    pid_t redlock, guard, command, session;
    long long guard_start;
    bool needs_lock;

    /// Whether the caller or the command itself ignores SIGHUP. Every descendant inherits that, so it is no sign of nohup.
    _Atomic bool inherits_ignored_hang_up;

    // The fields of `child_orders`.
    _Atomic long long deadline, grace;
    _Atomic bool spares_nohup, has_exited_by_itself;
    _Atomic pid_t listener;

    // The guard's reports.
    _Atomic int status;
    _Atomic bool has_ended, has_exited, has_acted, is_over;
    /// The command as a zombie, written before `has_ended`. Its `pid` is 0 if that could not be read.
    struct child_process ended_command;
    /// How many processes the guard has reaped that were neither daemons nor spared.
    _Atomic unsigned reaped_count;
    /// Set if the guard acts after the command has exited by itself, which a stalled `redlock` does not know yet.
    _Atomic bool guard_spares_nohup;

    /// The process that adopts the command's orphans.
    _Atomic pid_t root;
    /// 0 once the command's group is gone, because its number may then become another group's.
    _Atomic pid_t group;
    _Atomic bool has_claims, has_terminated_steps;
    /// Only the claims of this generation count.
    _Atomic uint32_t generation;

    // These are indexed by process ID, so that two processes can write them without a lock. Only the pages in use take memory.
    struct {
        uint32_t generation, start;
    } claims[PID_LIMIT];
    /// How often the guard has seen each of its present children, up to `SETTLED`, or else `ANNOUNCED`.
    uint8_t sightings[PID_LIMIT];
    /// The start times of the daemons of nested runs. Our guard does not see those end, so a number alone might be a later process's.
    uint32_t nested_daemons[PID_LIMIT];
};

// MARK: fork.c

/// Opens a pipe whose ends close on exec. Returns 0 or an errno value.
int child_open_pipe(int ends[2]);

/// Forks with all signals blocked in the child.
pid_t child_fork(void);

/// Moves a forked process into a new process group, and resets its signal dispositions to the default, except for those in the bit
/// mask `ignored`.
void child_leave_group(unsigned ignored);

/// Makes a descriptor the standard input of a forked process, and closes all others.
void child_keep_only(int descriptor);

/// Replaces the name and the arguments that `ps` shows for this process, as far as the system allows.
void child_rename(const char *name);

// MARK: exec.c

/// Executes the command in a forked process. Returns only on failure, with an errno value.
int child_execute(const char *path, char **arguments, char **environment, pid_t redlock);

// MARK: tripwire.c

/// On Linux, makes the system send SIGKILL to a process group when this process ends.
void child_arm_tripwire(pid_t group);

void child_disarm_tripwire(void);

// MARK: orphans.c

/// Counts a sighting of each child of the guard, and returns the milliseconds until the next count.
int child_sight_orphans(struct child_run *run);

/// Trusts the orphans that the command's death by SIGPIPE has not made. The guard calls this before it reports that death.
void child_settle_orphans_after_broken_pipe(struct child_run *run);

// MARK: announcements.c

/// Tells the guards of all outer runs that a child of this guard is a daemon.
void child_announce_daemon(pid_t process);

/// Makes this guard note the announcements of nested runs, and removes their signal from the set that it blocks while it sleeps.
void child_hear_announcements(struct child_run *run, sigset_t *blocked);

// MARK: work.c

/// Whether a session is that of the run, or had work when the run began to end.
bool child_is_session_of_work(struct child_run *run, pid_t session);

/// Counts a child that the guard is about to reap, unless it was a daemon.
void child_count_end(struct child_run *run, pid_t child);

// MARK: process_table.c

/// Reads at least this process, its descendants, and `other` unless that is 0. Some systems can only list all processes.
struct child_table child_read_table(pid_t other);

/// Whether /proc shows our own pid namespace. In that of another, the same numbers mean other processes. Only on Linux.
bool child_has_own_proc(void);

/// Whether a process exists, or for a negative number, a process group.
bool child_exists(pid_t target);

/// Returns an array with room for one more element, or null, in which case the old one stays valid.
void *child_make_room(void *array, int count, size_t size);

/// Returns false if there is no memory.
bool child_append_row(struct child_table *table, struct child_process row);

/// The index of a process in a table, or -1.
int child_index(struct child_table table, pid_t process);

/// The process ID that the system has given out last, or `PID_LIMIT` if that is unknown.
pid_t child_last_pid(void);

/// Whether a shell has started a process, or one of its ancestors, through nohup. bash and zsh note that in the variable `_`.
bool child_has_nohup_variable(pid_t process);

/// Fills a buffer with the start of a process's arguments, each with a terminating zero, and returns their length.
size_t child_read_arguments(pid_t process, char *buffer, size_t size);

/// One end of a pipe that a process has open.
struct child_pipe {
    int descriptor;
    ino_t inode;
    bool is_writing;
};

/// The caller frees `ends`.
struct child_pipes {
    struct child_pipe *ends;
    int count;
};

/// Finds none on macOS, and for another user's process.
struct child_pipes child_read_pipes(pid_t process);

// MARK: descendants.c

/// The caller frees `numbers`.
struct child_list {
    int *numbers;
    int count;
};

/// Whether the kernel lists the children of each thread. Linux does if it was built with CONFIG_PROC_CHILDREN.
bool child_lists_children(void);

/// Appends the children of all threads of a process. Returns false if a thread exists, but its list cannot be read.
bool child_read_children(const struct child_process *row, struct child_list *children);

/// Like `child_read_table`, but without any other process, and in no order. `rows` is null if the system does not allow that.
struct child_table child_read_descendants(pid_t other);

// MARK: work_rule.c

bool child_contains(const pid_t *processes, int count, pid_t process);

/// What is known and concluded about one row of a table.
struct verdict {
    /// Whether the process itself was work when the run began to end, and whether its session had work then.
    bool is_claimed, has_claimed_session;
    /// Whether the process may have lost its parent to the event that ends the run.
    bool is_fresh_orphan;
    /// Set only while such programs are spared.
    bool is_under_nohup, is_idle_helper;
    bool is_descendant, is_spared, is_work;
};

/// Sets `is_descendant`.
void child_mark_descendants(const struct child_run *run, struct child_table table, struct verdict *verdicts);

/// Sets `is_spared` and `is_work`.
///
/// - Parameter sessions: room for as many sessions as the table has rows, and one more.
void child_mark_work(const struct child_run *run, struct child_table table, struct verdict *verdicts, pid_t *sessions);

// MARK: idle_helpers.c

/// Sets `is_idle_helper`, after `is_descendant`.
void child_mark_idle_helpers(const struct child_run *run, struct child_table table, struct verdict *verdicts);

#endif
