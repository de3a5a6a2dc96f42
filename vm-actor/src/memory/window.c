#define _GNU_SOURCE
#include "window.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* The layer table and 128 layers. */
enum { MAX_PARTS = 129 };

struct window {
    int count;
    struct part {
        size_t offset, bytes;
        int fd;
    } parts[MAX_PARTS];
};

struct window *window_open(const char *list) {
    struct window *window = calloc(1, sizeof *window);
    for (int length = 0; window && *list; list += length) {
        char path[PATH_MAX];
        struct part part;
        errno = EINVAL;
        if (window->count == MAX_PARTS || sscanf(list, "%zu %zu %4095[^\n] %n", &part.offset, &part.bytes, path, &length) != 3
            || (part.fd = open(path, O_RDONLY | O_CLOEXEC)) < 0) {
            window_close(window);
            return NULL;
        }
        window->parts[window->count++] = part;
    }
    return window;
}

static bool map(char *at, size_t bytes, int fd, size_t offset) {
    int flags = MAP_FIXED | (fd < 0 ? MAP_PRIVATE | MAP_ANONYMOUS : MAP_SHARED);
    return bytes == 0 || mmap(at, bytes, PROT_READ, flags, fd, (off_t)offset) != MAP_FAILED;
}

/* Each page is mapped only once, because a running guest would see any temporary content. */
bool window_map(const struct window *window, char *memory, size_t from, size_t to) {
    for (const struct part *part = window->parts; part < window->parts + window->count; part++) {
        size_t start = part->offset > from ? part->offset : from;
        size_t end = part->offset + part->bytes < to ? part->offset + part->bytes : to;
        if (start >= end) continue;
        if (!map(memory + from, start - from, -1, 0) || !map(memory + start, end - start, part->fd, start - part->offset)) return false;
        from = end;
    }
    return map(memory + from, to - from, -1, 0);
}

void window_close(struct window *window) {
    for (int i = 0; window && i < window->count; i++) close(window->parts[i].fd);
    free(window);
}
