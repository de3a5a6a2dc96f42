#define _GNU_SOURCE
#include "leftovers.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

enum { OPEN_FOLDERS = 16 };

struct note {
    enum leftover kind;
    char path[PATH_MAX];
};

static int guard_pipe = -1;
static pid_t guard;

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *place) {
    (void)status;
    (void)kind;
    (void)place;
    remove(path);
    return 0;
}

static bool read_whole(int fd, void *into, size_t length) {
    size_t done = 0;
    ssize_t n = 1;
    while (done < length && n > 0) {
        n = read(fd, (uint8_t *)into + done, length - done);
        done += n > 0 ? (size_t)n : 0;
    }
    return done == length;
}

static _Noreturn void watch_over(int told) {
    static struct note notes[LEFT_NOTHING];
    struct note next;
    setsid(); /* Killing the command kills its session. */
    for (int i = 0; i < 3; i++) {
        close(i);
    }
    while (read_whole(told, &next, sizeof next)) {
        if (next.kind == LEFT_NOTHING) {
            _exit(0);
        }
        notes[next.kind] = next;
    }
    for (int i = 0; i < LEFT_NOTHING; i++) {
        if (notes[i].path[0] != 0) {
            nftw(notes[i].path, remove_one, OPEN_FOLDERS, FTW_DEPTH | FTW_PHYS);
        }
    }
    _exit(0);
}

void leftovers_begin(void) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0) {
        return;
    }
    guard = fork();
    if (guard == 0) {
        close(ends[1]);
        watch_over(ends[0]);
    }
    close(ends[0]);
    guard_pipe = ends[1];
}

void leftovers_note(enum leftover kind, const char *path) {
    struct note one = {.kind = kind};
    snprintf(one.path, sizeof one.path, "%s", path);
    if (guard_pipe < 0 || write(guard_pipe, &one, sizeof one) < 0) {
        errno = 0; /* At worst, the file is left behind. */
    }
}

void leftovers_end(bool whole) {
    if (whole) {
        leftovers_note(LEFT_NOTHING, "");
    }
    close(guard_pipe);
    if (guard > 0) {
        waitpid(guard, NULL, 0);
    }
}
