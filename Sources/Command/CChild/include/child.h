#ifndef CHILD_H
#define CHILD_H

#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

// The processes of `redlock run`. This is written in C because no Swift code may run in a forked process.

// MARK: This process

/// The argv of this process. Unlike Swift's, it is also available in a chroot without /proc. Null with musl.
char **child_own_arguments(void);

/// Whether this process ignores a signal. Swift cannot compare a handler with SIG_IGN.
bool child_ignores(int signal);

// MARK: The process table

/// One row of the system's process table. `ProcessEntry` explains the fields.
struct child_process {
    pid_t pid, parent, group, session;
    long long start;
    /// The number of threads, or 0 on macOS.
    int threads;
    bool is_alive, is_stopped, is_halted_by_tracer;
    /// Whether this is the guard of any run.
    bool is_guard;
    /// For a stopped process, the signal that has stopped it, or 0 if the kernel does not tell.
    int stop_signal;
    /// Bit masks, in which bit N - 1 stands for signal N.
    unsigned long long ignored, caught;
    char name[32];
};

/// Rows in the order of their process IDs. The caller frees `rows`, which is null if the table cannot be read.
struct child_table {
    struct child_process *rows;
    int count;
};

/// Reads one row. Returns false if the process is gone.
bool child_read_process(pid_t process, struct child_process *row);

/// Whether a process runs the same executable as this one. False if that is unknown.
bool child_runs_our_program(pid_t process);

// MARK: The guard

/// What `redlock` and its guard know about a run. It is in memory that they share, so neither ever waits for the other.
struct child_run;

/// The guard's clock, in milliseconds. It keeps running while the machine is suspended.
long long child_now(void);

/// What the guard is to do if `redlock` dies or stalls.
struct child_orders {
    /// When all work gets SIGKILL, by `child_now`.
    long long deadline;
    /// The milliseconds from SIGTERM to SIGKILL. With 0, there is no SIGTERM.
    long long grace;
    /// Whether programs under nohup and idle helpers count as daemons. This also applies to the calls of `redlock` below.
    bool spares_nohup;
    /// Whether the command has exited, and not in answer to a signal or Ctrl-C.
    bool has_exited_by_itself;
    /// The process of the `InterruptListener`, or 0. It is no work, although it may be in the command's group.
    pid_t listener;
};

/// Starts the guard, which starts a program in a new process group, with no signal blocked, and only the given signals ignored.
///
/// - Parameters:
///   - arguments: the argv, preceded by one spare element that is needed to run a script without a shebang line.
///   - ignored: a bit mask, in which bit N stands for signal N.
///   - needs_lock: false if the program may outlive the lock, so that the guard never ends it.
/// - Returns: 0 or an errno value, which is ENOLCK if the orders leave no time for the program.
int child_start(
    const char *path, char **arguments, char **environment, unsigned ignored, bool needs_lock, struct child_orders orders,
    struct child_run **run);

pid_t child_guard(struct child_run *run);
pid_t child_command(struct child_run *run);
void child_give_orders(struct child_run *run, struct child_orders orders);

/// Returns the command's latest status of wait(2), once, or -1. The guard announces each by SIGCHLD.
int child_take_status(struct child_run *run);

/// Whether the guard has begun to end the work.
bool child_guard_has_acted(struct child_run *run);

/// Whether the command and all its descendants are known to be gone. The guard then exits.
bool child_is_over(struct child_run *run);

/// Reads the command's last row in the process table. Returns false if it has not ended, or the guard could not read that row.
bool child_read_ended_command(struct child_run *run, struct child_process *row);

/// Makes `redlock` look for the work among its own descendants, because the guard has died.
void child_succeed_guard(struct child_run *run);

/// Stores a status of the command for `child_take_status`. The command's parent calls this.
void child_report_status(struct child_run *run, int status);

/// Whether the guard's children come to this process if the guard dies. Only on Linux.
bool child_adopts_orphans(void);

void child_stop_adopting(void);

// MARK: The work

/// The command and its living descendants, except daemons. work_rule.c has the rule.
struct child_work {
    struct child_table table;
    /// Whether there is work in the command's group, and outside it. Only the first is known without a table.
    bool has_group, has_steps;
    /// Whether work has ended just now. The table may then lack a process that it had started.
    bool is_incomplete;
};

struct child_work child_find_work(struct child_run *run);

/// Claims the work after an event that may already have killed parents, such as Ctrl-C. Claimed work can no longer become a daemon.
void child_claim_work(struct child_run *run);

/// Withdraws all claims, because the command has survived what caused them.
void child_forget_claims(struct child_run *run);

/// Signals the work in the command's group. Returns false if the system denies that.
bool child_signal_group(struct child_run *run, int number);

/// Like `child_signal_group`, for a signal that asks the command to end. Claims the work.
bool child_ask_group_to_end(struct child_run *run, int number);

/// Sends SIGTERM to the work outside the command's group, unless that was done before. Returns whether a process has got it.
bool child_terminate_steps(struct child_run *run);

/// Sends SIGKILL to all work. A nested run's guard is instead told to do the same. Returns false if the system denies the signal for the
/// command's group.
bool child_kill_work(struct child_run *run);

// MARK: The listener

/// The bits of a listener's exit status: it has got SIGINT or SIGQUIT; it has got Ctrl-C; it has got Ctrl-C in its last few seconds.
#define CHILD_HEARD_SIGNAL 1
#define CHILD_HEARD_CTRL_C 2
#define CHILD_HEARD_RECENTLY 4

/// The signal by which a listener tells its parent at once that it has heard something. Other parents ignore it by default.
static const int CHILD_LISTENER_ALERT = SIGURG;

/// Starts the process of an `InterruptListener`, in a new process group.
///
/// - Parameter end: receives the writing end of a pipe. When that closes, the process exits.
/// - Returns: 0 or an errno value.
int child_start_listener(pid_t *listener, int *end);

#endif
