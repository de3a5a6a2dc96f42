#define _GNU_SOURCE
#include "archive.h"

#include "little.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { BLOCK_BYTES = 512, MAX_LINKED = 1 << 16 };

/* Files with hard links, and the first path under which each was written. */
static struct linked {
    dev_t device;
    ino_t inode;
    char *path;
} *linked;
static size_t linked_count;

static int code;

static void skipped(const char *path) {
    fprintf(stderr, "%s: %s\n", path, strerror(errno));
    code = 1;
}

/* Returns the path under which this file was first written, which may be `path` itself. */
static const char *earlier_name(const struct stat *status, const char *path) {
    for (size_t i = linked_count; i > 0; i--) {
        if (linked[i - 1].inode == status->st_ino && linked[i - 1].device == status->st_dev) {
            return linked[i - 1].path;
        }
    }
    if (linked == NULL) {
        linked = calloc(MAX_LINKED, sizeof *linked);
    }
    if (linked != NULL && linked_count < MAX_LINKED) {
        linked[linked_count++] = (struct linked){status->st_dev, status->st_ino, strdup(path)};
    }
    return path;
}

/* Writes a file's content up to the end of file, because files in /proc do not report their size. */
static bool write_content(int fd, const struct stat *status, const char *path, bool alone) {
    static uint8_t record[HEADER_BYTES + MAX_PAYLOAD];
    uint8_t *bytes = record + HEADER_BYTES;
    bool sparse = status->st_blocks * BLOCK_BYTES < status->st_size;
    off_t at = 0;
    off_t hole = 0; /* start of the next hole, if known */
    while (true) {
        if (sparse && at >= hole) {
            off_t data = lseek(fd, at, SEEK_DATA);
            data = data >= 0 ? data : errno == ENXIO ? status->st_size : at;
            if (data > at) {
                little_write(bytes, (uint64_t)(data - at), 8);
                if (!record_write(A_HOLE, bytes, 8)) {
                    return false;
                }
                at = data;
            }
            hole = lseek(fd, at, SEEK_HOLE);
            if (hole <= at) {
                sparse = false;
            }
            lseek(fd, at, SEEK_SET);
        }
        size_t room = sparse && hole - at < MAX_PAYLOAD ? (size_t)(hole - at) : MAX_PAYLOAD;
        ssize_t n = read(fd, bytes, room);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0) {
            skipped(path);
            return !alone;
        }
        if (n == 0) {
            return true;
        }
        if (!record_write(A_DATA, bytes, (size_t)n)) {
            return false;
        }
        at += n;
    }
}

/* Writes an entry. `name` is relative to the first entry, whose name is "". */
static bool write_entry(const char *path, const char *name, const struct stat *status, bool again) {
    static struct fields fields;
    fields_begin(&fields);
    add_text(&fields, T_PATH, name);
    add_number(&fields, T_MODE, status->st_mode);
    add_number(&fields, T_OWNER, status->st_uid);
    add_number(&fields, T_GROUP, status->st_gid);
    add_number(&fields, T_SIZE, (uint64_t)status->st_size);
    add_number(&fields, T_SECONDS, (uint64_t)status->st_mtim.tv_sec);
    add_number(&fields, T_NANOSECONDS, (uint64_t)status->st_mtim.tv_nsec);
    if (again) {
        add_number(&fields, T_CODE, 1);
    }
    if (S_ISLNK(status->st_mode)) {
        char target[PATH_MAX];
        ssize_t n = readlink(path, target, sizeof target);
        if (n < 0) {
            skipped(path);
            return true;
        }
        add_bytes(&fields, T_LINK, target, (size_t)n);
    }
    if (!S_ISREG(status->st_mode)) {
        return record_write_fields(A_ENTRY, &fields);
    }
    const char *same = status->st_nlink > 1 ? earlier_name(status, name) : NULL;
    if (same != NULL) {
        add_text(&fields, T_SAME, same);
    }
    if (same != NULL && strcmp(same, name) != 0) {
        return record_write_fields(A_ENTRY, &fields);
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW);
    if (fd < 0) {
        skipped(path);
        return true;
    }
    bool written = record_write_fields(A_ENTRY, &fields) && write_content(fd, status, path, name[0] == 0);
    close(fd);
    return written;
}

int pack(const char *path, bool follow) {
    char *root = follow ? realpath(path, NULL) : strdup(path);
    if (root == NULL) {
        skipped(path);
        return code;
    }
    FTS *tree = fts_open((char *[]){root, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    FTSENT *at;
    size_t above = strcmp(root, "/") == 0 ? 0 : strlen(root);
    while (tree != NULL && (at = fts_read(tree)) != NULL) {
        const char *name = at->fts_level == 0 ? "" : at->fts_path + above;
        bool unread = at->fts_info == FTS_ERR || at->fts_info == FTS_DNR || at->fts_info == FTS_NS;
        if (unread) {
            errno = at->fts_errno;
            skipped(at->fts_path);
        }
        /* An unreadable directory already has its opening entry, so write its closing entry. */
        if ((!unread || at->fts_info == FTS_DNR)
            && !write_entry(at->fts_path, name, at->fts_statp, at->fts_info == FTS_DP || at->fts_info == FTS_DNR)) {
            return 1;
        }
    }
    uint8_t end[HEADER_BYTES];
    return tree == NULL || !record_write(A_END, end + HEADER_BYTES, 0) ? 1 : code;
}
