// Reads the system's process table.
#include "internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#ifdef __linux__
#include <dirent.h>
#include <sys/stat.h>
#else
#include <libproc.h>
#include <sys/proc.h>
#include <sys/sysctl.h>
#endif

/// Compares two rows, or a process ID and a row, whose first field is its process ID.
static int compare_pids(const void *one, const void *other) { return *(const pid_t *)one - *(const pid_t *)other; }

int child_index(struct child_table table, pid_t process) {
    struct child_process *row = bsearch(&process, table.rows, (size_t)table.count, sizeof *row, compare_pids);
    return row ? (int)(row - table.rows) : -1;
}

bool child_exists(pid_t target) { return kill(target, 0) == 0 || errno == EPERM; }

void *child_make_room(void *array, int count, size_t size) {
    // The capacity doubles, so the array is full whenever its count is a power of two.
    bool is_full = (count & (count - 1)) == 0;
    return is_full ? realloc(array, (count == 0 ? 1 : 2 * (size_t)count) * size) : array;
}

bool child_append_row(struct child_table *table, struct child_process row) {
    struct child_process *larger = child_make_room(table->rows, table->count, sizeof row);
    if (!larger) return false;
    table->rows = larger;
    table->rows[table->count++] = row;
    return true;
}

#ifdef __linux__

static int open_proc_file(pid_t process, const char *name) {
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/%s", process, name);
    return open(path, O_RDONLY | O_CLOEXEC);
}

bool child_read_process(pid_t process, struct child_process *row) {
    char text[1024];
    int file = open_proc_file(process, "stat");
    if (file < 0) return false;
    ssize_t length = read(file, text, sizeof text - 1);
    close(file);
    if (length <= 0) return false;
    text[length] = 0;
    // The name of the process is in parentheses, and may contain some itself.
    const char *name = strchr(text, '('), *name_end = strrchr(text, ')');
    if (!name || !name_end) return false;
    // proc(5) numbers these fields 3, 4, 5, 6, 20, 22, 33, 34 and 52.
    const char *format = ") %c %d %d %d %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %d %*s %lld"
                         " %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %llu %llu"
                         " %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %d";
    struct child_process new = {.pid = process};
    char state;
    int count = sscanf(
        name_end, format, &state, &new.parent, &new.group, &new.session, &new.threads, &new.start, &new.ignored, &new.caught,
        &new.stop_signal);
    // An emulated kernel may lack the last field. A process that is being reaped has no session.
    if (count < 8 || new.session < 0) return false;
    // The state is that of the main thread, which is a zombie after pthread_exit while the others go on.
    new.is_alive = (state != 'Z' && state != 'X') || new.threads > 1;
    new.is_stopped = state == 'T';
    new.is_halted_by_tracer = state == 't';
    snprintf(new.name, sizeof new.name, "%.*s", (int)(name_end - name - 1), name + 1);
    new.is_guard = strcmp(new.name, GUARD_NAME) == 0;
    *row = new;
    return true;
}

bool child_has_own_proc(void) {
    char self[16] = "";
    return readlink("/proc/self", self, sizeof self - 1) > 0 && atoi(self) == getpid();
}

static struct child_table read_all_rows(void) {
    struct child_table table = {0};
    DIR *folder = child_has_own_proc() ? opendir("/proc") : NULL;
    if (!folder) return table;
    for (struct dirent *entry; (entry = readdir(folder));) {
        pid_t process = atoi(entry->d_name);
        struct child_process row;
        if (process <= 0 || !child_read_process(process, &row) || child_append_row(&table, row)) continue;
        free(table.rows);
        table.rows = NULL;
        break;
    }
    closedir(folder);
    return table;
}

pid_t child_last_pid(void) {
    char text[128] = "";
    int file = open("/proc/loadavg", O_RDONLY | O_CLOEXEC);
    if (file < 0) return PID_LIMIT;
    const char *last_field = read(file, text, sizeof text - 1) > 0 ? strrchr(text, ' ') : NULL;
    close(file);
    return last_field ? atoi(last_field) : PID_LIMIT;
}

bool child_has_nohup_variable(pid_t process) {
    int file = open_proc_file(process, "environ");
    if (file < 0) return false;
    // Longer variables are cut off.
    char bytes[4096], variable[256];
    const char suffix[] = "/nohup";
    size_t length = 0;
    bool is_found = false;
    for (ssize_t count; !is_found && (count = read(file, bytes, sizeof bytes)) > 0;) {
        for (char *byte = bytes; byte < bytes + count && !is_found; byte++) {
            if (length < sizeof variable) variable[length++] = *byte;
            if (*byte != 0) continue;
            bool is_path = length > sizeof suffix && memcmp(variable, "_=", 2) == 0;
            is_found = is_path && memcmp(variable + length - sizeof suffix, suffix, sizeof suffix) == 0;
            length = 0;
        }
    }
    close(file);
    return is_found;
}

size_t child_read_arguments(pid_t process, char *buffer, size_t size) {
    int file = open_proc_file(process, "cmdline");
    if (file < 0) return 0;
    ssize_t length = read(file, buffer, size - 1);
    close(file);
    if (length <= 0) return 0;
    buffer[length] = 0;
    return (size_t)length;
}

struct child_pipes child_read_pipes(pid_t process) {
    struct child_pipes pipes = {0};
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/fd", process);
    DIR *folder = opendir(path);
    if (!folder) return pipes;
    for (struct dirent *entry; (entry = readdir(folder));) {
        struct stat file, link;
        char target[8] = "";
        // Only the link is read at first, because the file may be on a file system that hangs.
        if (readlinkat(dirfd(folder), entry->d_name, target, 5) != 5 || strcmp(target, "pipe:") != 0) continue;
        // The link's permissions show how the descriptor was opened.
        if (fstatat(dirfd(folder), entry->d_name, &link, AT_SYMLINK_NOFOLLOW) || fstatat(dirfd(folder), entry->d_name, &file, 0)) continue;
        struct child_pipe *larger = child_make_room(pipes.ends, pipes.count, sizeof *larger);
        if (!larger) break;
        pipes.ends = larger;
        pipes.ends[pipes.count++] = (struct child_pipe){atoi(entry->d_name), file.st_ino, link.st_mode & S_IWUSR};
    }
    closedir(folder);
    return pipes;
}

/// Fills a zeroed buffer with the path of a process's executable, and returns false if that is unknown.
static bool read_program(pid_t process, char *path, unsigned size) {
    char link[32];
    snprintf(link, sizeof link, "/proc/%d/exe", process);
    return readlink(link, path, size - 1) > 0;
}

#else

static struct child_process convert(const struct kinfo_proc *info) {
    const struct extern_proc *process = &info->kp_proc;
    struct child_process row = {
        .pid = process->p_pid,
        .parent = info->kp_eproc.e_ppid,
        .group = info->kp_eproc.e_pgid,
        .session = getsid(process->p_pid),
        .start = process->p_starttime.tv_sec * 1000000LL + process->p_starttime.tv_usec,
        // A process that is exiting has left its session before it becomes a zombie.
        .is_alive = process->p_stat != SZOMB && !(process->p_flag & P_WEXIT),
        .is_stopped = process->p_stat == SSTOP,
        .stop_signal = process->p_xstat,
        .ignored = process->p_sigignore,
        .caught = process->p_sigcatch,
    };
    snprintf(row.name, sizeof row.name, "%s", process->p_comm);
    return row;
}

bool child_read_process(pid_t process, struct child_process *row) {
    int query[] = {CTL_KERN, KERN_PROC, KERN_PROC_PID, process};
    struct kinfo_proc info;
    size_t size = sizeof info;
    // For an unknown process, the call succeeds with no row.
    if (sysctl(query, 4, &info, &size, NULL, 0) != 0 || size == 0) return false;
    *row = convert(&info);
    return true;
}

static struct child_table read_all_rows(void) {
    struct child_table table = {0};
    int query[] = {CTL_KERN, KERN_PROC, KERN_PROC_ALL};
    size_t size = 0;
    if (sysctl(query, 3, NULL, &size, NULL, 0) != 0) return table;
    // The table may grow between the two calls.
    size *= 2;
    struct kinfo_proc *infos = malloc(size);
    if (infos && sysctl(query, 3, infos, &size, NULL, 0) == 0) {
        table.count = (int)(size / sizeof *infos);
        table.rows = malloc((size_t)table.count * sizeof *table.rows);
        for (int index = 0; table.rows && index < table.count; index++) table.rows[index] = convert(&infos[index]);
    }
    free(infos);
    return table;
}

pid_t child_last_pid(void) { return PID_LIMIT; }

bool child_has_nohup_variable(pid_t process) {
    (void)process;
    return false;
}

size_t child_read_arguments(pid_t process, char *buffer, size_t size) {
    int query[] = {CTL_KERN, KERN_PROCARGS2, process}, count = 0;
    // With a buffer that is too small, the call returns the end of the text instead of its start.
    size_t limit = (size_t)sysconf(_SC_ARG_MAX), length = 0;
    char *text = calloc(limit + 1, 1);
    if (text && sysctl(query, 3, text, &limit, NULL, 0) == 0 && limit > sizeof count) {
        // The text has the number of arguments, the program's path, zeros, the arguments, and the environment.
        memcpy(&count, text, sizeof count);
        const char *first = text + sizeof count + strlen(text + sizeof count);
        while (first < text + limit && *first == 0) first++;
        while (count-- > 0 && first + length < text + limit) length += strlen(first + length) + 1;
        if (length >= size) length = size - 1;
        memcpy(buffer, first, length);
        buffer[length] = 0;
    }
    free(text);
    return length;
}

struct child_pipes child_read_pipes(pid_t process) {
    (void)process;
    return (struct child_pipes){0};
}

static bool read_program(pid_t process, char *path, unsigned size) { return proc_pidpath(process, path, size) > 0; }

#endif

struct child_table child_read_table(pid_t other) {
    struct child_table table = child_read_descendants(other);
    if (!table.rows) table = read_all_rows();
    if (!table.rows) return (struct child_table){0};
    qsort(table.rows, (size_t)table.count, sizeof *table.rows, compare_pids);
    // If a parent has vanished during the reading, its child has a new one by now.
    for (struct child_process *row = table.rows; row < table.rows + table.count; row++) {
        if (row->parent > 0 && child_index(table, row->parent) < 0) child_read_process(row->pid, row);
    }
    return table;
}

bool child_runs_our_program(pid_t process) {
    char ours[4096] = "", theirs[4096] = "";
    return read_program(getpid(), ours, sizeof ours) && read_program(process, theirs, sizeof theirs) && strcmp(ours, theirs) == 0;
}
