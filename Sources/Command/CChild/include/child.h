#ifndef CHILD_H
#define CHILD_H

#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

// Process creation for `redlock run`. It is written in C because no Swift code may run between fork and exec.

/// The argv of this process. Unlike Swift's, it is also available in a chroot without /proc. Null with musl.
char **child_own_arguments(void);

/// Whether this process ignores a signal. Swift cannot compare a handler with SIG_IGN.
bool child_ignores(int signal);

/// Whether this process has a child, dead or alive.
bool child_exists(void);

/// Makes this process the parent of its orphaned descendants. Returns false where the system cannot.
bool child_adopt_orphans(void);

/// Whether a process runs the same executable as this one. False if that is unknown.
bool child_runs_our_program(pid_t process);

/// The fields of /proc/PID/stat that `ProcessEntry` needs.
struct child_process_row {
    char state;
    pid_t parent, group;
    int threads;
    long long start;
    /// Bit masks, in which bit N - 1 stands for signal N.
    unsigned long long ignored, caught;
    /// For a stopped process, the signal that has stopped it, or 0 if the kernel does not tell.
    int exit_code;
};

/// Reads a row of Linux's process table. Returns false if the process is gone.
///
/// SIGKILL for a step waits for a reading of the whole table, and Foundation takes many times as long for each row.
bool child_read_process(pid_t process, struct child_process_row *row);

/// Starts a program in a new process group, with no signal blocked, and only the given signals ignored.
///
/// - Parameters:
///   - arguments: the argv, preceded by one spare element that is needed to run a script without a shebang line.
///   - ignored: a bit mask, in which bit N stands for signal N.
///   - guard: the pipe from `child_start_guard`, or -1. The guard learns the process group before the program starts.
/// - Returns: 0 or an errno value. The program never starts if this process dies first.
int child_start(const char *path, char **arguments, char **environment, unsigned ignored, int guard, pid_t *child);

/// Starts the guard: a watchdog process that kills a process group and its steps if this process dies.
///
/// - Parameters:
///   - script: the guard's script for /bin/sh. Without a shell, the forked process does the same work in C.
///   - seconds: the grace period from SIGTERM to SIGKILL, as the argument of the script.
///   - grace: the grace period in milliseconds.
///   - end: receives the writing end of a pipe to the guard. It takes the lines of `GuardOrders`.
/// - Returns: 0 or an errno value.
int child_start_guard(const char *script, const char *seconds, unsigned grace, pid_t *process, int *end);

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
