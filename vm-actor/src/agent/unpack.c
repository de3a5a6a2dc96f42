#define _GNU_SOURCE
#include "archive.h"

#include "leftovers.h"
#include "little.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

enum { MODES = 07777 };

/* The file that is being written. */
static struct {
    int fd; /* -1: none */
    bool in_place;
    char path[PATH_MAX];
    char part[PATH_MAX]; /* temporary name; "" while the file is unnamed */
    off_t at;
} file = {.fd = -1};

/* A stack of the directories that were created but are not finished yet. */
static char **made;
static size_t made_count;
static size_t made_room;

static bool failed(const char *what, const char *path) {
    fprintf(stderr, "cannot %s %s: %s\n", what, path, strerror(errno));
    return false;
}

static void remember_made(const char *path) {
    if (made_count == made_room) {
        made_room = 2 * made_room + 64;
        made = realloc(made, made_room * sizeof *made);
        if (made == NULL) {
            exit(1);
        }
    }
    if (made_count == 0) {
        leftovers_note(LEFT_FOLDER, path);
    }
    made[made_count++] = strdup(path);
}

static bool make_parents(const char *path) {
    char parent[PATH_MAX];
    snprintf(parent, sizeof parent, "%s", path);
    char *slash = strrchr(parent, '/');
    if (slash == NULL || slash == parent) {
        return false;
    }
    *slash = 0;
    return mkdir(parent, 0755) == 0 || (errno == ENOENT && make_parents(parent) && mkdir(parent, 0755) == 0);
}

/* Only root can change a file's owner. Other users keep the files as their own. */
static bool set_owner(int fd, const char *path, const struct frame *entry) {
    struct field owner;
    return geteuid() != 0 || !find_field(entry, T_OWNER, &owner)
        || fchownat(fd, path, (uid_t)number_field(entry, T_OWNER, 0), (gid_t)number_field(entry, T_GROUP, 0),
               AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW) == 0;
}

/* The owner comes first, because changing it clears some permission bits. */
static bool set_owner_and_mode(int fd, const struct frame *entry) {
    return set_owner(fd, "", entry) && fchmod(fd, (mode_t)(number_field(entry, T_MODE, 0644) & MODES)) == 0;
}

static void times_of(const struct frame *entry, struct timespec times[2]) {
    times[0] = (struct timespec){.tv_nsec = UTIME_OMIT};
    times[1] = (struct timespec){
        .tv_sec = (time_t)number_field(entry, T_SECONDS, 0),
        .tv_nsec = (long)(number_field(entry, T_NANOSECONDS, 0) % 1000000000),
    };
}

/* A file of an overlay has the device number of its layer, which differs from that of its directory. */
static bool is_in_overlay(const char *path) {
    struct statfs system;
    return statfs(path, &system) == 0 && system.f_type == OVERLAYFS_SUPER_MAGIC;
}

/* Devices, files in /sys and mount points cannot be replaced, so they are written in place. */
static bool is_written_in_place(const char *path, const char *folder) {
    struct stat there;
    struct stat around;
    return lstat(path, &there) == 0 && !S_ISLNK(there.st_mode) && !S_ISDIR(there.st_mode) && stat(folder, &around) == 0
        && (!S_ISREG(there.st_mode) || (there.st_dev != around.st_dev && !(is_in_overlay(path) && is_in_overlay(folder))));
}

static bool file_begin(const char *path) {
    char folder[PATH_MAX];
    snprintf(file.path, sizeof file.path, "%s", path);
    snprintf(folder, sizeof folder, "%s", path);
    *strrchr(folder, '/') = 0;
    const char *in = folder[0] == 0 ? "/" : folder;
    file.at = 0;
    file.part[0] = 0;
    file.in_place = is_written_in_place(path, in);
    if (!file.in_place) {
        file.fd = open(in, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
        if (file.fd < 0 && errno == ENOENT && make_parents(path)) {
            return file_begin(path);
        }
        if (file.fd >= 0) {
            return true;
        }
        /* Not every file system supports unnamed temporary files. */
        if (snprintf(file.part, sizeof file.part, "%s/.%d.part", folder, getpid()) < (int)sizeof file.part) {
            leftovers_note(LEFT_PART, file.part);
            file.fd = open(file.part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        }
        if (file.fd >= 0) {
            return true;
        }
        int error = errno;
        file.part[0] = 0;
        file.in_place = access(path, F_OK) == 0;
        errno = error;
    }
    if (file.in_place) {
        file.fd = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);
    }
    return file.fd >= 0 || failed("write", path);
}

/* Gives the temporary file its final name, replacing any existing file. */
static bool give_name(void) {
    if (file.part[0] == 0) {
        char self[64];
        snprintf(self, sizeof self, "/proc/self/fd/%d", file.fd);
        if (linkat(AT_FDCWD, self, AT_FDCWD, file.path, AT_SYMLINK_FOLLOW) == 0) {
            return true;
        }
        if (errno != EEXIST) {
            return false;
        }
        const char *slash = strrchr(file.path, '/');
        if (snprintf(file.part, sizeof file.part, "%.*s/.%d.part", (int)(slash - file.path), file.path, getpid())
                >= (int)sizeof file.part) {
            errno = ENAMETOOLONG;
            return false;
        }
        leftovers_note(LEFT_PART, file.part);
        if (linkat(AT_FDCWD, self, AT_FDCWD, file.part, AT_SYMLINK_FOLLOW) < 0) {
            return false;
        }
    }
    return rename(file.part, file.path) == 0;
}

/* The current file's metadata, which arrives before its content. */
static struct fields wanted;

static bool file_end(void) {
    struct frame entry = {.payload = wanted.bytes, .length = (uint32_t)wanted.length};
    struct timespec times[2];
    if (file.fd < 0) {
        return true;
    }
    times_of(&entry, times);
    bool whole = file.in_place
        || (ftruncate(file.fd, file.at) == 0 && set_owner_and_mode(file.fd, &entry) && futimens(file.fd, times) == 0
            && give_name());
    if (!whole) {
        failed("write", file.path);
    }
    if (close(file.fd) < 0 && whole) {
        whole = failed("write", file.path);
    }
    file.fd = -1;
    return whole;
}

static bool file_data(const struct frame *record) {
    const uint8_t *at = record->payload;
    size_t left = record->length;
    while (left > 0 && file.fd >= 0) {
        ssize_t n = write(file.fd, at, left);
        if (n < 0 && errno != EINTR) {
            return failed("write", file.path);
        }
        at += n > 0 ? n : 0;
        left -= n > 0 ? (size_t)n : 0;
    }
    file.at += (off_t)record->length;
    return true;
}

static bool file_hole(const struct frame *record) {
    uint64_t length = little_read(record->payload, record->length < 8 ? record->length : 8);
    if (length > (uint64_t)(INT64_MAX - file.at)) {
        errno = EFBIG;
        return failed("write", file.path);
    }
    /* A target that is written in place, such as a disk, has old data where the hole is. */
    static const uint8_t zeros[MAX_PAYLOAD];
    while (file.in_place && length > 0) {
        uint32_t n = length < sizeof zeros ? (uint32_t)length : (uint32_t)sizeof zeros;
        if (!file_data(&(struct frame){.payload = zeros, .length = n})) {
            return false;
        }
        length -= n;
    }
    if (file.in_place) {
        return true;
    }
    file.at += (off_t)length;
    return lseek(file.fd, file.at, SEEK_SET) >= 0 || failed("write", file.path);
}

/* A directory's entry arrives twice, before and after its contents. An existing directory keeps its metadata. */
static bool folder(const char *path, const struct frame *entry) {
    if (number_field(entry, T_CODE, 0) == 0) {
        struct stat status;
        if (mkdir(path, 0700) == 0 || (errno == ENOENT && make_parents(path) && mkdir(path, 0700) == 0)) {
            remember_made(path);
            return true;
        }
        if (errno == EEXIST && lstat(path, &status) == 0) {
            if (S_ISDIR(status.st_mode)) {
                return true;
            }
            errno = ENOTDIR;
        }
        return failed("create the directory", path);
    }
    if (made_count == 0 || strcmp(made[made_count - 1], path) != 0) {
        return true;
    }
    free(made[--made_count]);
    struct timespec times[2];
    times_of(entry, times);
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
    bool done = fd >= 0 && set_owner_and_mode(fd, entry) && futimens(fd, times) == 0;
    if (!done) {
        failed("finish", path);
    }
    close(fd);
    return done;
}

/* Creates a symbolic or hard link, replacing anything but a directory. */
static bool name(const char *path, const struct frame *entry, bool symbolic) {
    char *to = text_field(entry, symbolic ? T_LINK : T_SAME);
    int made_it = -1;
    errno = EINVAL;
    for (int i = 0; to != NULL && i < 2 && made_it < 0; i++) {
        made_it = symbolic ? symlink(to, path) : link(to, path);
        if (made_it < 0 && (errno == EEXIST ? unlink(path) : errno == ENOENT && make_parents(path) ? 0 : -1) < 0) {
            break;
        }
    }
    free(to);
    if (made_it < 0) {
        return failed("create the link", path);
    }
    struct timespec times[2];
    times_of(entry, times);
    return !symbolic || (set_owner(AT_FDCWD, path, entry) && utimensat(AT_FDCWD, path, times, AT_SYMLINK_NOFOLLOW) == 0)
        || failed("finish", path);
}

static bool entry_begin(const struct frame *entry) {
    char *path = text_field(entry, T_PATH);
    struct field same;
    mode_t mode = (mode_t)number_field(entry, T_MODE, 0);
    errno = EINVAL;
    bool done = false;
    if (path == NULL || path[0] != '/' || strlen(path) >= PATH_MAX) {
        failed("write", path == NULL ? "an unnamed entry" : path);
    } else if (S_ISDIR(mode)) {
        done = folder(path, entry);
    } else if (S_ISLNK(mode) || find_field(entry, T_SAME, &same)) {
        done = name(path, entry, S_ISLNK(mode));
    } else if (S_ISREG(mode)) {
        memcpy(wanted.bytes, entry->payload, entry->length);
        wanted.length = entry->length;
        done = file_begin(path);
    } else {
        failed("make", path);
    }
    free(path);
    return done;
}

/* Describes the destination to the host: its resolved path if it exists, and otherwise whether it can be created. */
static bool tell_place(const char *path) {
    static struct fields fields;
    struct stat status;
    char *resolved = realpath(path, NULL);
    fields_begin(&fields);
    if (resolved != NULL && stat(resolved, &status) == 0) {
        add_number(&fields, T_MODE, status.st_mode);
        add_text(&fields, T_PATH, resolved);
        return record_write_fields(A_ENTRY, &fields);
    }
    char around[PATH_MAX];
    snprintf(around, sizeof around, "%s", path);
    for (size_t i = strlen(around); i > 0 && around[i - 1] == '/'; i--) {
        around[i - 1] = 0;
    }
    char *slash = strrchr(around, '/');
    if (slash != NULL) {
        *slash = 0;
    }
    bool possible = slash != NULL && stat(around[0] == 0 ? "/" : around, &status) == 0 && S_ISDIR(status.st_mode);
    add_number(&fields, T_CODE, possible ? 1 : 0);
    add_text(&fields, T_PATH, path);
    return record_write_fields(A_ENTRY, &fields);
}

int unpack(const char *path) {
    struct frame record = {0};
    bool good = tell_place(path);
    leftovers_begin();
    while (good && record_read(&record) && record.type != A_END) {
        if (record.type == A_ENTRY) {
            good = file_end() && entry_begin(&record);
        } else if (record.type == A_DATA) {
            good = file_data(&record);
        } else if (record.type == A_HOLE) {
            good = file_hole(&record);
        }
    }
    good = good && record.type == A_END && file_end();
    leftovers_end(good);
    return good ? 0 : 1;
}
