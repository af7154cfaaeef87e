// Recognizes *idle helpers*: processes that stay for minutes without leaving the session, and do no work of their own.
//
// One is git's credential cache. The other is the proxy of a detached ssh, as with ProxyJump and ControlPersist. The proxy's arguments
// prove nothing, because `cat backup | ssh -W …` does work. But only a proxy both reads from a detached ssh and writes to it.
#include "internal.h"

#include <stdlib.h>
#include <string.h>

static bool has_suffix(const char *text, const char *suffix) {
    return strlen(text) >= strlen(suffix) && strcmp(text + strlen(text) - strlen(suffix), suffix) == 0;
}

/// The cache is `git credential-cache--daemon`, and before git 2.29 a program of its own.
static bool is_credential_cache(const struct child_process *row) {
    if (strncmp(row->name, "git", 3) != 0) return false;
    char arguments[4096] = "";
    size_t length = child_read_arguments(row->pid, arguments, sizeof arguments), second = strlen(arguments) + 1;
    const char name[] = "credential-cache--daemon";
    return has_suffix(arguments, name) || (second < length && strcmp(arguments + second, name) == 0);
}

static bool has_other_end(struct child_pipes pipes, struct child_pipe end) {
    for (const struct child_pipe *other = pipes.ends; other < pipes.ends + pipes.count; other++) {
        if (other->inode == end.inode && other->is_writing != end.is_writing) return true;
    }
    return false;
}

static bool is_proxy(pid_t process, struct child_pipes of_ssh) {
    struct child_pipes pipes = child_read_pipes(process);
    bool reads = false, writes = false;
    for (const struct child_pipe *end = pipes.ends; end < pipes.ends + pipes.count; end++) {
        if (!has_other_end(of_ssh, *end)) continue;
        // git and scp also talk to ssh in both directions, but not through their standard input.
        reads |= !end->is_writing && end->descriptor == 0;
        writes |= end->is_writing;
    }
    free(pipes.ends);
    return reads && writes;
}

static void mark_proxies(const struct child_run *run, pid_t ssh, struct child_table table, struct verdict *verdicts) {
    struct child_pipes pipes = child_read_pipes(ssh);
    for (int index = 0; pipes.count > 0 && index < table.count; index++) {
        const struct child_process *row = &table.rows[index];
        if (row->parent == run->root && is_proxy(row->pid, pipes)) verdicts[index].is_idle_helper = true;
    }
    free(pipes.ends);
}

void child_mark_idle_helpers(const struct child_run *run, struct child_table table, struct verdict *verdicts) {
    for (int index = 0; index < table.count; index++) {
        const struct child_process *row = &table.rows[index];
        if (!verdicts[index].is_descendant) continue;
        if (is_credential_cache(row)) verdicts[index].is_idle_helper = true;
        bool is_detached = row->parent == run->root && row->session == row->pid;
        if (is_detached && strcmp(row->name, "ssh") == 0) mark_proxies(run, row->pid, table, verdicts);
    }
}
