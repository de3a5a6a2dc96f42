/*
 * Derives the host's ranges from the files .ranges/UID/PROGRAM@WINDOW. The files are authoritative, so a save or a killed
 * program between two steps leaves nothing that the next reconciliation does not repair.
 */
#define _GNU_SOURCE
#include "internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

enum { NUMBER_BYTES = 16, PATH_BYTES = 300 };

/* The data in the files, and a copy of the host's table. Merges by the host do not change which addresses the copy covers. */
static struct table stored;
static struct table listed;
static bool is_listed;

struct range_file {
    int directory;
    const char *name;
    int fd;
    struct persistent_region window;
};

static void visit_file(int directory, const char *name, uid_t owner, int flags, void (*visit)(const struct range_file *)) {
    char program[PERSISTENT_MAX_NAME + 1];
    unsigned int window;
    struct stat status;
    if (sscanf(name, "%128[!-?A-~]@%4x", program, &window) != 2) {
        return;
    }
    /* O_NONBLOCK: a FIFO or a lease must not stall the service. */
    int fd = openat(directory, name, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0 && fstat(fd, &status) == 0 && S_ISREG(status.st_mode) && status.st_uid == owner) {
        struct range_file file = {directory, name, fd, files_region(&status)};
        file.window.address = window * PERSISTENT_WINDOW;
        strcpy(file.window.name, program);
        visit(&file);
    }
    close(fd);
}

static void each_file(int root, int flags, void (*visit)(const struct range_file *)) {
    DIR *users = files_open_directory(root, PERSISTENT_RANGES);
    for (struct dirent *user; users != NULL && (user = readdir(users)) != NULL;) {
        DIR *files = user->d_name[0] == '.' ? NULL : files_open_directory(dirfd(users), user->d_name);
        for (struct dirent *file; files != NULL && (file = readdir(files)) != NULL;) {
            visit_file(dirfd(files), file->d_name, (uid_t)strtoul(user->d_name, NULL, 10), flags, visit);
        }
        if (files != NULL) {
            closedir(files);
        }
    }
    if (users != NULL) {
        closedir(users);
    }
}

static void collect(const struct range_file *file) {
    size_t before = stored.count;
    off_t end = 0;
    for (off_t start; stored.count < PERSISTENT_MAX_REGIONS && (start = lseek(file->fd, end, SEEK_DATA)) >= 0;) {
        end = lseek(file->fd, start, SEEK_HOLE);
        struct persistent_region range = file->window;
        range.address += (uint64_t)start;
        range.size = (uint64_t)(end - start);
        if (end > start && end % PERSISTENT_PAGE == 0 && range.address != 0) {
            stored.regions[stored.count++] = range;
        }
    }
    if (stored.count > before) {
        files_add_time(&file->window);
    }
}

/* Sends a request for each part of a range that `others` does not cover. */
static int send_uncovered(uint32_t operation, const struct persistent_region *range, const struct table *others) {
    uint64_t end = range->address + range->size;
    for (uint64_t at = range->address, next; at < end; at = next) {
        bool covered = false;
        next = end;
        for (const struct persistent_region *other = others->regions; !covered && other < others->regions + others->count; other++) {
            if (other->address != 0 && other->address < next && other->address + other->size > at && other->uid == range->uid
                && strcmp(other->name, range->name) == 0) {
                covered = other->address <= at;
                next = covered ? other->address + other->size : other->address;
            }
        }
        if (!covered) {
            uint8_t request[MAX_REGION];
            struct persistent_region part = *range;
            part.address = at;
            part.size = next - at;
            is_listed = false;
            int error = control_ask(operation, request, control_encode(request, &part));
            if (error != 0) {
                return error;
            }
        }
    }
    return 0;
}

static int list(void) {
    int error = is_listed ? 0 : control_list(&listed);
    is_listed = error == 0;
    return error;
}

int ranges_reconcile(int root) {
    int error = list();
    if (error != 0) {
        return error;
    }
    stored.count = 0;
    each_file(root, O_RDONLY, collect);
    /* A refusal is not passed on: one user's malformed or excess ranges must not fail the calls of all users. */
    for (size_t i = 0; i < listed.count && stored.count < PERSISTENT_MAX_REGIONS; i++) {
        if (listed.regions[i].address != 0) {
            send_uncovered(HOST_UNMARK, &listed.regions[i], &stored);
        }
    }
    for (size_t i = 0; i < stored.count && error != ENOSPC; i++) {
        error = send_uncovered(HOST_MARK, &stored.regions[i], &listed);
    }
    return 0;
}

/* Blocks that were allocated but never written count as holes. */
static void clean(const struct range_file *file) {
    if (lseek(file->fd, 0, SEEK_DATA) < 0 && errno == ENXIO) {
        unlinkat(file->directory, file->name, 0);
        return;
    }
    for (off_t hole = 0, data; hole >= 0; hole = lseek(file->fd, data, SEEK_HOLE)) {
        data = lseek(file->fd, hole, SEEK_DATA);
        if (data > hole && fallocate(file->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, hole, data - hole) < 0) {
            break;
        }
        if (data < 0 && errno == ENXIO && ftruncate(file->fd, hole) < 0) {
            break;
        }
    }
    uint64_t ms = file->window.changed_ms;
    futimens(file->fd, (struct timespec[]){{.tv_nsec = UTIME_OMIT}, {(time_t)(ms / 1000), (long)(ms % 1000 * 1000000)}});
}

void ranges_clean(int root) {
    each_file(root, O_RDWR, clean);
}

static int require_entry(void) {
    int error = list();
    size_t count = 0;
    for (size_t i = 0; i < listed.count; i++) {
        count += listed.regions[i].address != 0;
    }
    return error == 0 && count >= PERSISTENT_MAX_RANGES ? ENOSPC : error;
}

static int make_directory(int root, uid_t owner) {
    char name[NUMBER_BYTES];
    struct stat status;
    snprintf(name, sizeof name, "%u", owner);
    DIR *users = mkdirat(root, PERSISTENT_RANGES, 0755) < 0 && errno != EEXIST ? NULL : files_open_directory(root, PERSISTENT_RANGES);
    if (users == NULL) {
        return errno;
    }
    int fd = dirfd(users);
    errno = EPERM; /* Root deleted the directory, and a user created another one. */
    bool made = fstat(fd, &status) == 0 && status.st_uid == 0 && (mkdirat(fd, name, 0700) == 0 || errno == EEXIST)
        && fchownat(fd, name, owner, 0, AT_SYMLINK_NOFOLLOW) == 0;
    int error = made ? 0 : errno;
    closedir(users);
    return error;
}

int ranges_prepare(int root, uid_t owner) {
    int error = require_entry();
    if (error == ENOSPC && control_ask(HOST_COMPACT, NULL, 0) == 0) {
        is_listed = false;
        error = require_entry();
    }
    return error != 0 ? error : make_directory(root, owner);
}

static bool is_mapped_by(const char *process, bool is_caller, dev_t device, const struct persistent_request *part) {
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "/proc/%s/maps", process);
    FILE *maps = fopen(path, "re");
    if (maps == NULL) {
        return false;
    }
    bool mapped = false;
    uint64_t start, end, offset, inode;
    unsigned int high, low;
    while (!mapped && fscanf(maps, "%lx-%lx %*s %lx %x:%x %lu%*[^\n]", &start, &end, &offset, &high, &low, &inode) == 6) {
        bool allowed = is_caller && part->address != 0 && start - offset == part->address - part->offset;
        mapped = !allowed && makedev(high, low) == device && inode == part->inode && offset < part->offset + part->size
            && part->offset < offset + (end - start);
    }
    fclose(maps);
    return mapped;
}

int ranges_require_unused(int root, pid_t caller, const struct persistent_request *request) {
    struct stat top;
    DIR *processes = fstat(root, &top) < 0 ? NULL : opendir("/proc");
    if (processes == NULL) {
        return errno;
    }
    bool mapped = false;
    for (struct dirent *entry; !mapped && (entry = readdir(processes)) != NULL;) {
        pid_t pid = atoi(entry->d_name);
        mapped = pid > 0 && is_mapped_by(entry->d_name, pid == caller, top.st_dev, request);
    }
    closedir(processes);
    return mapped ? EBUSY : 0;
}
