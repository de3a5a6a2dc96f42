#define _GNU_SOURCE
#include "window.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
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

/* Returns the length of the list's first line, or 0 if it is malformed. */
static int parse(const char *list, struct part *part, char path[PATH_MAX]) {
    int length = 0;
    return sscanf(list, "%zu %zu %4095[^\n] %n", &part->offset, &part->bytes, path, &length) == 3 ? length : 0;
}

struct window *window_open(const char *list) {
    struct window *window = calloc(1, sizeof *window);
    for (int length = 0; window && *list; list += length) {
        char path[PATH_MAX];
        struct part part;
        errno = EINVAL;
        if (window->count == MAX_PARTS || (length = parse(list, &part, path)) == 0 || (part.fd = open(path, O_RDONLY | O_CLOEXEC)) < 0) {
            window_close(window);
            return NULL;
        }
        window->parts[window->count++] = part;
    }
    return window;
}

bool window_find(const char *list, const char *name, size_t *offset, size_t *bytes) {
    char path[PATH_MAX];
    struct part part;
    bool found = false;
    for (int length; (length = parse(list, &part, path)) > 0; list += length) {
        if (strcmp(basename(path), name) == 0) {
            *offset = part.offset;
            *bytes = part.bytes;
            found = true;
        }
    }
    return found;
}

size_t window_end(const struct window *window) {
    return window->count == 0 ? 0 : window->parts[window->count - 1].offset + window->parts[window->count - 1].bytes;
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
