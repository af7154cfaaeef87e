// The process of an `InterruptListener`.
#include "internal.h"

#include <errno.h>
#include <unistd.h>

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
    int ends[2], error = child_open_pipe(ends);
    if (error) return error;
    *listener = child_fork();
    if (*listener == 0) {
        // The nodes must notice when `redlock` closes a socket, and the guard when `redlock` is gone.
        child_keep_only(ends[0]);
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
