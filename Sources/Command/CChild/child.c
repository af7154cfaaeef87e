#include "child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/prctl.h>
#else
#include <libproc.h>
#endif

static char **own_arguments;

char **child_own_arguments(void) { return own_arguments; }

// glibc and Darwin pass the arguments of main to constructors. musl does not.
#if defined(__GLIBC__) || defined(__APPLE__)
__attribute__((constructor)) static void keep_arguments(int count, char **arguments) {
    (void)count;
    own_arguments = arguments;
}
#endif

bool child_ignores(int signal) {
    // Reads the disposition without setting it, because a signal that arrives at this moment must not be lost.
    struct sigaction action;
    return sigaction(signal, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

bool child_exists(void) {
    siginfo_t info;
    return waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0;
}

bool child_adopt_orphans(void) {
#ifdef __linux__
    return prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0;
#else
    return false;
#endif
}

/// Fills a zeroed buffer with the path of a process's executable, and returns false if that is unknown.
static bool read_program(pid_t process, char *path, unsigned size) {
#ifdef __linux__
    char link[32];
    snprintf(link, sizeof link, "/proc/%d/exe", process);
    return readlink(link, path, size - 1) > 0;
#else
    return proc_pidpath(process, path, size) > 0;
#endif
}

bool child_runs_our_program(pid_t process) {
    char ours[4096] = "", theirs[4096] = "";
    return read_program(getpid(), ours, sizeof ours) && read_program(process, theirs, sizeof theirs) && strcmp(ours, theirs) == 0;
}

bool child_read_process(pid_t process, struct child_process_row *row) {
    char text[1024];
    snprintf(text, sizeof text, "/proc/%d/stat", process);
    int file = open(text, O_RDONLY | O_CLOEXEC);
    if (file < 0) return false;
    ssize_t length = read(file, text, sizeof text - 1);
    close(file);
    if (length <= 0) return false;
    text[length] = 0;
    // The name of the process is in parentheses, and may contain some itself. proc(5) numbers the fields 3, 4, 5, 20, 22, 33, 34 and 52.
    const char *name_end = strrchr(text, ')');
    const char *format = ") %c %d %d %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %d %*s %lld"
                         " %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %llu %llu"
                         " %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %d";
    if (!name_end) return false;
    row->exit_code = 0;
    int count = sscanf(
        name_end, format, &row->state, &row->parent, &row->group, &row->threads, &row->start, &row->ignored, &row->caught, &row->exit_code);
    // An emulated kernel may lack the last field.
    return count >= 7;
}

/// Opens a pipe whose ends close on exec. Returns 0 or an errno value.
static int open_pipe(int ends[2]) {
    if (pipe(ends) != 0) return errno;
    for (int end = 0; end < 2; end++) fcntl(ends[end], F_SETFD, FD_CLOEXEC);
    return 0;
}

/// Forks with all signals blocked in the child.
static pid_t fork_quietly(void) {
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    pid_t child = fork();
    int error = errno;
    if (child != 0) pthread_sigmask(SIG_SETMASK, &before, NULL);
    errno = error;
    return child;
}

// Other threads may have held locks at the time of the fork, so the child makes only async-signal-safe calls.

/// Moves the child into a new process group, and resets its signal dispositions to the default, except for those in the
/// bit mask `ignored`.
///
/// Setting SIG_IGN first discards signals that reached the child in the old group: `redlock` forwards these itself.
static void leave_group(unsigned ignored) {
    setpgid(0, 0);
    for (int number = 1; number < 32; number++) {
        signal(number, SIG_IGN);
        if (!(ignored >> number & 1)) signal(number, SIG_DFL);
    }
}

static void unblock_signals(void) {
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

/// Writes a number in decimal, with a terminating zero. snprintf is not async-signal-safe.
static void write_number(char *text, pid_t number) {
    char digits[12];
    int count = 0;
    do digits[count++] = (char)('0' + number % 10);
    while (number /= 10);
    while (count > 0) *text++ = digits[--count];
    *text = 0;
}

/// Replaces the pid of `redlock` in an environment variable by the pid of this process, and returns whether it was there.
///
/// systemd uses such variables to name the process that may use its sockets or its watchdog.
static bool pass_on(char **environment, const char *variable, pid_t redlock, char entry[32]) {
    size_t length = strlen(variable);
    for (; *environment; environment++) {
        if (strncmp(*environment, variable, length) != 0 || atoi(*environment + length) != redlock) continue;
        strcpy(entry, variable);
        write_number(entry + length, getpid());
        *environment = entry;
        return true;
    }
    return false;
}

static void remove_variable(char **environment, const char *variable) {
    char **kept = environment;
    for (; *environment; environment++) {
        if (strncmp(*environment, variable, strlen(variable)) != 0) *kept++ = *environment;
    }
    *kept = NULL;
}

/// Prepares the forked child and executes the program. Returns only on failure, with an errno value.
static int run(const char *path, char **arguments, char **environment, unsigned ignored, int guard, pid_t redlock) {
    leave_group(ignored);
    if (guard >= 0) {
        // The first `GuardOrders`: this group, with a grace, and no steps.
        char line[24];
        write_number(line, getpid());
        strcat(line, " 1 1\n");
        if (write(guard, line, strlen(line)) < 0) return errno;
        // The guard acts on end of file, which needs every copy of the writing end to be closed.
        close(guard);
    }
    // From here on, the guard kills this process if `redlock` dies. If `redlock` has died already, nobody would.
    if (getppid() != redlock) _exit(0);
    char sockets[32], watchdog[32];
    // Newer versions of systemd name `redlock` a second time, in a variable that sd_listen_fds(3) checks only if it is set.
    if (pass_on(environment, "LISTEN_PID=", redlock, sockets)) remove_variable(environment, "LISTEN_PIDFDID=");
    pass_on(environment, "WATCHDOG_PID=", redlock, watchdog);
    unblock_signals();
    execve(path, arguments + 1, environment);
    if (errno != ENOEXEC) return errno;
    // A script without a shebang line. Shells, execvp and nohup run it with sh.
    arguments[0] = "sh";
    arguments[1] = (char *)path;
    execve("/bin/sh", arguments, environment);
    return ENOEXEC;
}

int child_start(const char *path, char **arguments, char **environment, unsigned ignored, int guard, pid_t *child) {
    int result[2], error = open_pipe(result);
    if (error) return error;
    pid_t redlock = getpid();
    *child = fork_quietly();
    if (*child == 0) {
        error = run(path, arguments, environment, ignored, guard, redlock);
        _exit(write(result[1], &error, sizeof error) == sizeof error ? 127 : 126);
    }
    if (*child < 0) error = errno;
    close(result[1]);
    if (*child > 0) {
        // The child writes an errno value if exec fails. A successful exec closes the pipe.
        while (read(result[0], &error, sizeof error) < 0 && errno == EINTR) {}
        if (error) while (waitpid(*child, NULL, 0) < 0 && errno == EINTR) {}
    }
    close(result[0]);
    return error;
}

/// The numbers of one line of `GuardOrders`. A forked process may not allocate, so steps beyond the array's size are left out.
struct orders {
    int count;
    pid_t numbers[1 << 16];
};
/// The places of the fields in a line.
enum { GROUP, HAS_GRACE, TERMINATES_STEPS, FIRST_STEP };

/// Reads standard input to its end, and returns the last complete line. That has no numbers if there is none.
static struct orders *read_orders(void) {
    static struct orders lines[2];
    struct orders *complete = &lines[0], *partial = &lines[1];
    const int capacity = sizeof partial->numbers / sizeof(pid_t);
    pid_t number = 0, sign = 1;
    for (char byte; read(0, &byte, 1) == 1;) {
        if (byte == '-') {
            sign = -1;
        } else if (byte >= '0') {
            number = number * 10 + byte - '0';
        } else {
            if (partial->count < capacity) partial->numbers[partial->count++] = sign * number;
            number = 0;
            sign = 1;
        }
        if (byte != '\n') continue;
        struct orders *former = complete;
        complete = partial;
        partial = former;
        partial->count = 0;
    }
    return complete;
}

/// Signals each target but 0, and returns whether one is left. A target that has ended becomes 0, because a stranger may get its number.
static bool signal_targets(pid_t *targets, int count, int number) {
    bool is_any_left = false;
    for (pid_t *target = targets; target < targets + count; target++) {
        if (*target != 0 && kill(*target, number) == 0) is_any_left = true;
        else *target = 0;
    }
    return is_any_left;
}

static void terminate(pid_t *targets, int count) {
    signal_targets(targets, count, SIGTERM);
    signal_targets(targets, count, SIGCONT);
}

static long long milliseconds_now(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

/// The guard for systems without /bin/sh: a C version of the shell script in `CommandGuard`.
static void watch(unsigned grace) {
    struct orders *orders = read_orders();
    if (orders->count < FIRST_STEP) return;
    pid_t group = -orders->numbers[GROUP], *steps = orders->numbers + FIRST_STEP;
    int step_count = orders->count - FIRST_STEP;
    bool terminates_steps = orders->numbers[TERMINATES_STEPS];
    if (orders->numbers[HAS_GRACE] && grace > 0) {
        terminate(&group, 1);
        for (long long deadline = milliseconds_now() + grace; milliseconds_now() < deadline;) {
            struct timespec pause = {0, 20 * 1000000};
            nanosleep(&pause, NULL);
            bool has_group = signal_targets(&group, 1, 0);
            bool has_steps = signal_targets(steps, step_count, 0);
            if (!has_group && !has_steps) return;
            if (!has_group && terminates_steps) {
                terminate(steps, step_count);
                terminates_steps = false;
            }
        }
    }
    signal_targets(&group, 1, SIGKILL);
    signal_targets(steps, step_count, SIGKILL);
}

int child_start_guard(const char *script, const char *seconds, unsigned grace, pid_t *process, int *end) {
    int ends[2], error = open_pipe(ends);
    if (error) return error;
    pid_t guard = fork_quietly();
    if (guard == 0) {
        // The guard must survive the signals that end a service, a terminal or a session. They stay ignored in the
        // shell.
        leave_group(1u << SIGHUP | 1u << SIGINT | 1u << SIGQUIT | 1u << SIGTERM);
        dup2(ends[0], 0);
        unblock_signals();
        char *arguments[] = {"sh", "-c", (char *)script, "redlock-guard", (char *)seconds, NULL};
        char *environment[] = {"PATH=/usr/bin:/bin", NULL};
        execve("/bin/sh", arguments, environment);
        // There is no shell, so nothing was closed by exec. Close our copy of the pipe, or it never reaches end of
        // file. Also close the output and the sockets, so that the caller and the nodes notice when `redlock` is gone.
        for (int open = 1; open < 1024; open++) close(open);
        watch(grace);
        _exit(0);
    }
    if (guard < 0) error = errno;
    close(ends[0]);
    if (error) {
        close(ends[1]);
        return error;
    }
    // The guard may not have left our process group yet, and must survive a signal that is sent to that group.
    setpgid(guard, guard);
    *process = guard;
    *end = ends[1];
    return 0;
}

/// The listener's exit status so far.
static volatile sig_atomic_t heard;
/// For how long a Ctrl-C counts as recent.
static const unsigned recent_seconds = 3;

/// The listener's handler of SIGINT, SIGQUIT and SIGHUP. A program may signal its own group, as `timeout` does, and that is no Ctrl-C.
/// Only Linux says that a signal comes from the terminal.
static void note_signal(int number, siginfo_t *info, void *context) {
    (void)info, (void)context;
    kill(getppid(), CHILD_LISTENER_ALERT);
    // The terminal itself shows whether it has hung up.
    if (number == SIGHUP) return;
    heard |= CHILD_HEARD_SIGNAL;
    if (number != SIGINT) return;
#ifdef __linux__
    if (info->si_code != SI_KERNEL) return;
#endif
    heard |= CHILD_HEARD_CTRL_C;
    // The listener blocks SIGALRM, so the alarm only serves as a countdown.
    alarm(recent_seconds);
}

int child_start_listener(pid_t *listener, int *end) {
    int ends[2], error = open_pipe(ends);
    if (error) return error;
    *listener = fork_quietly();
    if (*listener == 0) {
        dup2(ends[0], 0);
        close(ends[1]);
        // The nodes must notice when `redlock` closes a socket, and the guard when `redlock` is gone.
        for (int open = 1; open < 1024; open++) close(open);
        struct sigaction action = {.sa_flags = SA_SIGINFO};
        action.sa_sigaction = note_signal;
        sigfillset(&action.sa_mask);
        sigaction(SIGINT, &action, NULL);
        sigaction(SIGQUIT, &action, NULL);
        sigaction(SIGHUP, &action, NULL);
        sigset_t others;
        sigfillset(&others);
        sigdelset(&others, SIGINT);
        sigdelset(&others, SIGQUIT);
        sigdelset(&others, SIGHUP);
        sigprocmask(SIG_SETMASK, &others, NULL);
        for (char byte; read(0, &byte, 1) < 0 && errno == EINTR;) {}
        unsigned seconds_left = alarm(0);
        _exit(heard | (seconds_left > 0 ? CHILD_HEARD_RECENTLY : 0));
    }
    if (*listener < 0 || setpgid(*listener, *listener) != 0) error = errno;
    close(ends[0]);
    if (error) close(ends[1]);
    else *end = ends[1];
    return error;
}
