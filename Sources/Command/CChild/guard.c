// The *guard* stands between `redlock` and the command, and ends the work if `redlock` dies, or stalls until the lease nearly expires.
//
// It is the command's parent, and on Linux also adopts the command's orphans. So every descendant stays within its reach, whatever
// happens to `redlock`. It has a process group of its own, which the signals for the job of `redlock` miss.
#include "internal.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/select.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/prctl.h>
#endif

/// Milliseconds between two looks at work that is ending.
enum { ENDING_TICK = 20 };
/// For how many milliseconds SIGKILL is repeated. What is left then is another user's, or hangs in the kernel.
enum { KILL_LIMIT = 3000 };

/// A command that signals its parent means `redlock`.
static const int forwarded_signals[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGWINCH, SIGTSTP};

/// Set only in the guard.
static struct child_run *own_run;
static volatile sig_atomic_t has_kill_order;
/// The signals that stay blocked while the guard sleeps. At all other times, it blocks every signal.
static sigset_t unhandled_signals;

static bool adopts_orphans;

long long child_now(void) {
    struct timespec now;
#ifdef __linux__
    clock_gettime(CLOCK_BOOTTIME, &now);
#else
    clock_gettime(CLOCK_MONOTONIC, &now);
#endif
    return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

static long long least(long long one, long long other) { return one < other ? one : other; }

/// Sets whether this process becomes the parent of its orphaned descendants, if the system can do that.
static void adopt_orphans(bool is_wanted) {
#ifdef __linux__
    adopts_orphans = prctl(PR_SET_CHILD_SUBREAPER, is_wanted ? 1 : 0, 0, 0, 0) == 0 && is_wanted;
#else
    (void)is_wanted;
#endif
}

void child_report_status(struct child_run *run, int status) {
    if (run->has_ended) return;
    run->has_exited = WIFEXITED(status);
    run->has_ended = WIFEXITED(status) || WIFSIGNALED(status);
    run->status = status;
}

// MARK: In the guard

static void signal_redlock(int number) {
    int saved = errno;
    if (getppid() == own_run->redlock) kill(own_run->redlock, number);
    errno = saved;
}

static void wake_up(int number) { (void)number; }

static void take_kill_order(int number) {
    (void)number;
    has_kill_order = true;
}

/// Like waitpid for any child, but first reads what only a zombie can tell.
static pid_t next_change(struct child_run *run, int *status) {
    pid_t child = -1;
#ifdef __linux__
    siginfo_t info = {0};
    if (waitid(P_ALL, 0, &info, WEXITED | WSTOPPED | WCONTINUED | WNOHANG | WNOWAIT) != 0) return -1;
    if (info.si_pid == 0) return 0;
    child = info.si_pid;
    bool is_end = info.si_code == CLD_EXITED || info.si_code == CLD_KILLED || info.si_code == CLD_DUMPED;
    if (is_end) child_count_end(run, child);
    struct child_process row;
    if (is_end && child == run->command && !run->has_ended && child_read_process(child, &row)) {
        run->ended_command = row;
        if (info.si_code == CLD_EXITED && row.ignored >> (SIGHUP - 1) & 1) run->inherits_ignored_hang_up = true;
    }
#else
    (void)run;
#endif
    return waitpid(child, status, WNOHANG | WUNTRACED | WCONTINUED);
}

/// Leaves the command's background jobs as a shell leaves them when it exits.
static void let_go_of_jobs(struct child_run *run) {
    // The group may have programs under nohup.
    child_disarm_tripwire();
    // With a parent in its session, a job that reads the terminal would stop, and keep the lock forever. Without one, the read fails.
    // The leader of a group cannot start a session. As process 1, `redlock` may be in a group that has no number in its namespace.
    pid_t group = getpgid(run->redlock);
    if (adopts_orphans && setpgid(0, group > 0 ? group : run->command) == 0 && setsid() < 0) setpgid(0, 0);
}

/// Reaps the children that have ended, and reports to `redlock`. Exits when no descendant is left.
static void reap(struct child_run *run) {
    bool has_news = false;
    int status;
    pid_t child;
    while ((child = next_change(run, &status)) > 0) {
        bool is_end = WIFEXITED(status) || WIFSIGNALED(status);
        if (is_end) run->sightings[child] = 0;
        if (child == run->command && !run->has_ended) {
            if (WIFEXITED(status)) let_go_of_jobs(run);
            if (WIFSIGNALED(status) && WTERMSIG(status) == SIGPIPE) child_settle_orphans_after_broken_pipe(run);
            child_report_status(run, status);
            has_news = true;
        }
        has_news |= is_end && run->has_ended;
    }
    if (child < 0 && errno == ECHILD && adopts_orphans) {
        // The listener may still be in the command's group, and `redlock` has yet to ask it about Ctrl-C.
        child_disarm_tripwire();
        run->is_over = true;
        _exit(0);
    }
    if (has_news) signal_redlock(SIGCHLD);
}

/// Sleeps until a signal arrives, for at most this time. Returns true at once if `redlock` is gone, unless `watches_redlock` is false.
static bool sleep_for(long long milliseconds, bool watches_redlock) {
    fd_set input;
    FD_ZERO(&input);
    FD_SET(0, &input);
    struct timespec time = {0, milliseconds > 0 ? milliseconds * 1000000 : 0};
    // Standard input is a pipe to which nobody writes, so only its end makes it readable.
    return pselect(1, watches_redlock ? &input : NULL, NULL, NULL, &time, &unhandled_signals) > 0;
}

/// Reaps, and returns whether work is left. `has_group` receives whether some of it is in the command's group.
static bool has_work(struct child_run *run, bool *has_group) {
    reap(run);
    struct child_work work = child_find_work(run);
    free(work.table.rows);
    *has_group = work.has_group;
    return work.has_group || work.has_steps || work.is_incomplete;
}

/// The steps get SIGTERM only once the command's group is gone: a supervisor stops its own workers first, and a script would answer
/// the end of one step by starting the next.
static void end_work(struct child_run *run) {
    bool has_group;
    reap(run);
    if (run->has_exited) run->guard_spares_nohup = true;
    // If a signal has just killed the command, its steps in other sessions look like daemons until they are claimed.
    if (run->has_ended && !run->has_exited && !run->has_claims) child_claim_work(run);
    if (run->has_ended && !has_work(run, &has_group)) return;
    run->has_acted = true;
    signal_redlock(SIGCHLD);
    long long grace_end = least(child_now() + run->grace, run->deadline);
    if (child_now() < grace_end && !has_kill_order) {
        child_ask_group_to_end(run, SIGTERM);
        child_signal_group(run, SIGCONT);
    }
    while (child_now() < grace_end && !has_kill_order) {
        if (!has_work(run, &has_group)) return;
        if (!has_group) child_terminate_steps(run);
        sleep_for(least(ENDING_TICK, grace_end - child_now()), false);
    }
    long long limit = child_now() + KILL_LIMIT;
    do {
        child_kill_work(run);
        sleep_for(ENDING_TICK, false);
    } while (has_work(run, &has_group) && child_now() < limit);
}

static void handle(int number, void (*handler)(int)) {
    sigaction(number, &(struct sigaction){.sa_handler = handler}, NULL);
    sigdelset(&unhandled_signals, number);
}

static _Noreturn void watch(struct child_run *run) {
    sigfillset(&unhandled_signals);
    for (size_t index = 0; index < sizeof forwarded_signals / sizeof(int); index++) handle(forwarded_signals[index], signal_redlock);
    handle(SIGCHLD, wake_up);
    handle(GUARD_KILL_ORDER, take_kill_order);
    child_hear_announcements(run, &unhandled_signals);
    signal(GUARD_LEAVING_MARK, run->needs_lock ? SIG_DFL : SIG_IGN);
    bool must_end_work = run->needs_lock, is_redlock_gone = false;
    for (long long next_sighting = child_now() + TICK;;) {
        reap(run);
        long long time_left = must_end_work ? run->deadline - run->grace - child_now() : TICK;
        if (has_kill_order || (must_end_work && (is_redlock_gone || time_left <= 0))) {
            end_work(run);
            must_end_work = has_kill_order = false;
        }
        if (is_redlock_gone) _exit(0);
        // Once a signal is ending the work, a new orphan may be a step that `redlock` has yet to claim.
        bool trusts_orphans = !run->has_ended || (run->has_exited_by_itself && !run->has_claims);
        if (adopts_orphans && trusts_orphans && child_now() >= next_sighting) next_sighting = child_sight_orphans(run) + child_now();
        is_redlock_gone = sleep_for(least(TICK, time_left), true);
    }
}

static bool report(int result, int error) { return write(result, &error, sizeof error) == sizeof error; }

/// Tells `redlock` why the command has not started.
static _Noreturn void fail(int result, int error) { _exit(report(result, error) ? 127 : 126); }

/// - Parameters:
///   - lifeline: a pipe that ends when `redlock` is gone.
///   - result: a pipe for errno values. It gets 0 just before the exec, which closes it on success.
static _Noreturn void become_guard(
    struct child_run *run, const char *path, char **arguments, char **environment, unsigned ignored, int lifeline, int result) {
    own_run = run;
    run->root = run->guard = getpid();
    child_leave_group(0);
    child_rename(GUARD_NAME);
    adopt_orphans(true);
    if (getppid() != run->redlock) _exit(0);
    // The command waits until the guard has closed its descriptors. A guard that it stopped earlier would keep `redlock` waiting.
    int gate[2], error = child_open_pipe(gate);
    if (error) fail(result, error);
    pid_t command = child_fork();
    if (command < 0) fail(result, errno);
    if (command == 0) {
        child_leave_group(ignored);
#ifdef __linux__
        // The tripwire is armed only a moment after the command's start.
        if (run->needs_lock) prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
#endif
        close(gate[1]);
        for (char byte; read(gate[0], &byte, 1) < 0 && errno == EINTR;) {}
        if (getppid() != run->guard) fail(result, EAGAIN);
        // `redlock` may have stalled since the grant.
        if (run->needs_lock && child_now() >= run->deadline - run->grace) fail(result, ENOLCK);
        report(result, 0);
        fail(result, child_execute(path, arguments, environment, run->redlock));
    }
    setpgid(command, command);
    run->group = run->command = command;
    struct child_process own;
    if (child_read_process(run->guard, &own)) run->guard_start = own.start;
    close(result);
    // The caller and the nodes must notice when `redlock` closes its output or a socket.
    child_keep_only(lifeline);
    if (run->needs_lock) child_arm_tripwire(command);
    watch(run);
}

// MARK: In redlock

/// Forks the guard, and waits until the command has started. Returns 0 or an errno value.
static int start_guard(struct child_run *run, const char *path, char **arguments, char **environment, unsigned ignored, int lifeline[2]) {
    int result[2], error = child_open_pipe(result);
    if (error) return error;
    pid_t guard = child_fork();
    if (guard == 0) {
        close(lifeline[1]);
        become_guard(run, path, arguments, environment, ignored, lifeline[0], result[1]);
    }
    if (guard < 0) error = errno;
    close(result[1]);
    if (guard > 0) {
        const int no_report = -1;
        error = no_report;
        for (ssize_t count; (count = read(result[0], &error, sizeof error)) > 0 || (count < 0 && errno == EINTR);) {}
        // Either the guard has reached its deadline and killed the command before the exec, or somebody has killed one of the two.
        if (error == no_report) error = run->has_acted ? ENOLCK : EAGAIN;
        // A guard that is killed just after its fork takes the command with it, although that may still report.
        if (!error && run->command == 0) error = EAGAIN;
        if (error) {
            kill(guard, SIGKILL);
            while (waitpid(guard, NULL, 0) < 0 && errno == EINTR) {}
        }
    }
    close(result[0]);
    return error;
}

int child_start(
    const char *path, char **arguments, char **environment, unsigned ignored, bool needs_lock, struct child_orders orders,
    struct child_run **started) {
    struct child_run *run = mmap(NULL, sizeof *run, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANON | MAP_NORESERVE, -1, 0);
    if (run == MAP_FAILED) return errno;
    run->redlock = getpid();
    run->session = getsid(0);
    run->needs_lock = needs_lock;
    run->inherits_ignored_hang_up = ignored >> SIGHUP & 1;
    run->status = -1;
    run->generation = 1;
    child_give_orders(run, orders);
    // If the guard is killed, its children come to us.
    adopt_orphans(true);
    int lifeline[2], error = child_open_pipe(lifeline);
    if (!error) {
        error = start_guard(run, path, arguments, environment, ignored, lifeline);
        close(lifeline[0]);
        if (error) close(lifeline[1]);
    }
    if (error) munmap(run, sizeof *run);
    else *started = run;
    return error;
}

pid_t child_guard(struct child_run *run) { return run->guard; }

pid_t child_command(struct child_run *run) { return run->command; }

void child_give_orders(struct child_run *run, struct child_orders orders) {
    // The deadline comes first, so that the guard never subtracts a new grace from an old deadline.
    run->deadline = orders.deadline;
    run->grace = orders.grace;
    run->spares_nohup = orders.spares_nohup;
    run->has_exited_by_itself = orders.has_exited_by_itself;
    run->listener = orders.listener;
}

int child_take_status(struct child_run *run) { return atomic_exchange(&run->status, -1); }

bool child_guard_has_acted(struct child_run *run) { return run->has_acted; }

bool child_is_over(struct child_run *run) { return run->is_over; }

bool child_read_ended_command(struct child_run *run, struct child_process *row) {
    if (!run->has_ended) return false;
    *row = run->ended_command;
    return row->pid != 0;
}

void child_succeed_guard(struct child_run *run) { run->root = run->redlock; }

bool child_adopts_orphans(void) { return adopts_orphans; }

void child_stop_adopting(void) { adopt_orphans(false); }
