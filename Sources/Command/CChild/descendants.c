// Finds the descendants of this process through the kernel's lists of children, so that the cost does not depend on other processes.
//
// Those lists are not exact while processes exit. A list can skip a child if an earlier one is reaped during the reading, and an orphan
// can move to a list that was read before. So the lists of all parents are read again, until they show nothing new.
#include "internal.h"

#ifdef __linux__

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/// A command that forks all the time shows something new in every pass.
enum { PASS_LIMIT = 4 };

static int open_children(pid_t process, pid_t thread) {
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/task/%d/children", process, thread);
    return open(path, O_RDONLY | O_CLOEXEC);
}

static bool is_gone(int error) { return error == ENOENT || error == ESRCH; }

static bool append(struct child_list *list, int number) {
    int *larger = child_make_room(list->numbers, list->count, sizeof *larger);
    if (!larger) return false;
    list->numbers = larger;
    list->numbers[list->count++] = number;
    return true;
}

bool child_lists_children(void) {
    if (!child_has_own_proc()) return false;
    int file = open_children(getpid(), getpid());
    if (file >= 0) close(file);
    return file >= 0;
}

static bool read_list(pid_t process, pid_t thread, struct child_list *children) {
    int file = open_children(process, thread);
    if (file < 0) return is_gone(errno);
    char text[4096];
    bool is_whole = true;
    pid_t child = 0;
    for (ssize_t count; (count = read(file, text, sizeof text)) > 0;) {
        for (char *byte = text; byte < text + count; byte++) {
            if (*byte == ' ' && child < PID_LIMIT) is_whole &= append(children, child);
            child = *byte == ' ' ? 0 : child * 10 + *byte - '0';
        }
    }
    close(file);
    return is_whole;
}

bool child_read_children(const struct child_process *row, struct child_list *children) {
    if (row->threads <= 1) return read_list(row->pid, row->pid, children);
    char path[32];
    snprintf(path, sizeof path, "/proc/%d/task", row->pid);
    DIR *folder = opendir(path);
    if (!folder) return is_gone(errno);
    bool is_whole = true;
    for (struct dirent *entry; (entry = readdir(folder));) {
        pid_t thread = atoi(entry->d_name);
        if (thread > 0) is_whole &= read_list(row->pid, thread, children);
    }
    closedir(folder);
    return is_whole;
}

struct walk {
    struct child_table table;
    /// One bit for each process ID that the walk has met.
    uint8_t *is_met;
    /// The indexes of the rows that have had children.
    struct child_list parents;
    /// Set if the walk could not look below some process, as with `hidepid`, or if reading all processes is faster.
    bool has_failed;
};

static void add(struct walk *walk, pid_t process) {
    uint8_t *byte = &walk->is_met[process / 8], bit = (uint8_t)(1 << process % 8);
    if (*byte & bit) return;
    *byte |= bit;
    struct child_process row;
    walk->has_failed |= child_read_process(process, &row) ? !child_append_row(&walk->table, row) : child_exists(process);
}

/// The walk costs about three times as much for each process as a reading of all of them. That matters only if a parent has many
/// children, which shows before they are read.
static bool is_slower_than_reading_all(int child_count) {
    struct stat proc;
    // /proc has a link for each process of the machine.
    return child_count > 200 && stat("/proc", &proc) == 0 && proc.st_nlink < 3 * (nlink_t)child_count;
}

/// Adds the children of a row, and returns whether it has any.
static bool add_children(struct walk *walk, int index) {
    if (walk->has_failed) return false;
    struct child_list children = {0};
    walk->has_failed = !child_read_children(&walk->table.rows[index], &children) || is_slower_than_reading_all(children.count);
    for (int child = 0; !walk->has_failed && child < children.count; child++) add(walk, children.numbers[child]);
    free(children.numbers);
    return children.count > 0;
}

struct child_table child_read_descendants(pid_t other) {
    // Without adoption, an orphan is in a stranger's list.
    if (!child_adopts_orphans() || !child_lists_children()) return (struct child_table){0};
    struct walk walk = {.is_met = calloc(PID_LIMIT / 8, 1)};
    if (!walk.is_met) return (struct child_table){0};
    add(&walk, getpid());
    if (other > 0) add(&walk, other);
    int next = 0;
    for (int pass = 0; pass < PASS_LIMIT; pass++) {
        for (int parent = 0; parent < walk.parents.count; parent++) add_children(&walk, walk.parents.numbers[parent]);
        if (next == walk.table.count) break;
        for (; next < walk.table.count; next++) {
            if (add_children(&walk, next)) walk.has_failed |= !append(&walk.parents, next);
        }
    }
    free(walk.is_met);
    free(walk.parents.numbers);
    if (!walk.has_failed) return walk.table;
    free(walk.table.rows);
    return (struct child_table){0};
}

#else

bool child_lists_children(void) { return false; }

bool child_read_children(const struct child_process *row, struct child_list *children) {
    (void)row, (void)children;
    return false;
}

struct child_table child_read_descendants(pid_t other) {
    (void)other;
    return (struct child_table){0};
}

#endif
