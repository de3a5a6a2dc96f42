/*
 * A claim is a read lock on the VM's own byte, far beyond the end of the index. It is set on the caller's open file description,
 * so the kernel releases it with the index, and reclaims it after a restart of the file server. A VM holds the database if no
 * other VM has a claim after its own was set.
 *
 * A VM that misses its lease loses its claims, and may resume in the middle of a commit. Linux then fails all I/O through a
 * description with a lost lock, but SQLite never locks the log. A fence is a lock that the guard sets there.
 */
#define _GNU_SOURCE
#include "wal.h"

#include "../poll.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

/* Claim numbers are below this offset, and are added to it. */
static const off_t CLAIMS = 1LL << 60;

/* The wait lets short connections of several VMs take turns. After a wait in vain, claims fail at once for a while. */
enum { WAIT_MS = 2000, NO_WAIT_MS = 30000, STEP_MS = 20 };
enum { OPEN_STEPS = 5, OPEN_STEP_MS = 2, NAME_BYTES = 64, TURN_SLOTS = 4096, UNUSED_GROUP = 0x7ffffffe };

/* From https://sqlite.org/walformat.html. The index has the byte order of the machine, and the log is big-endian. */
struct index_header {
    uint8_t other[14];
    uint16_t page_bytes; /* 1 stands for 65,536 */
    uint32_t frames, pages, checksum[2], salt[2], own_checksum[2];
};
struct frame_header {
    uint32_t page, pages, salt[2], checksum[2];
};
enum { LOG_HEADER_BYTES = 32 };

/* A process that has the database open. */
struct client {
    pid_t pid;
    int handle;
    const char *database;
};

/* Descriptors that are borrowed from a client. */
struct files {
    int index, database, log;
};

static bool cut(char *text, const char *suffix) {
    size_t length = strlen(text);
    bool found = length >= strlen(suffix) && strcmp(text + length - strlen(suffix), suffix) == 0;
    if (found) {
        text[length - strlen(suffix)] = 0;
    }
    return found;
}

bool wal_database_of(pid_t process, int fd, const char *suffix, char database[PATH_MAX]) {
    char link[NAME_BYTES];
    snprintf(link, sizeof link, "%d/fd/%d", process, fd);
    ssize_t length = readlink(link, database, PATH_MAX - 1);
    database[length < 0 ? 0 : length] = 0;
    cut(database, " (deleted)"); /* NFS also drops the names of files that still exist. */
    return length > 0 && cut(database, suffix);
}

/* Returns what follows `label` in a small file of /proc, or NULL. The result is valid until the next call. */
static const char *find_in(const char *path, const char *label) {
    static char text[4096];
    int fd = open(path, O_RDONLY);
    ssize_t length = read(fd, text, sizeof text - 1);
    close(fd);
    text[length < 0 ? 0 : length] = 0;
    const char *found = strstr(text, label);
    return found == NULL ? NULL : found + strlen(label);
}

static struct client client_of(pid_t thread, const char *database) {
    char path[NAME_BYTES];
    snprintf(path, sizeof path, "%d/status", thread);
    const char *group = find_in(path, "\nTgid:");
    pid_t pid = group == NULL ? thread : atoi(group);
    return (struct client){pid, (int)syscall(SYS_pidfd_open, pid, 0), database};
}

static int borrow(const struct client *client, int fd) {
    return (int)syscall(SYS_pidfd_getfd, client->handle, fd, 0);
}

/* Borrows the process's next descriptor of the database's file with that suffix. Returns -1 after the last one. */
static int borrow_next(const struct client *client, DIR *all, const char *suffix, bool only_unlocked) {
    char database[PATH_MAX];
    char details[NAME_BYTES];
    for (struct dirent *entry; all != NULL && (entry = readdir(all)) != NULL;) {
        int fd = atoi(entry->d_name);
        snprintf(details, sizeof details, "%d/fdinfo/%d", client->pid, fd);
        if (entry->d_name[0] == '.' || !wal_database_of(client->pid, fd, suffix, database) || strcmp(database, client->database) != 0
            || (only_unlocked && find_in(details, "OFDLCK") != NULL)) {
            continue;
        }
        /* The process may have closed and reused the number meanwhile. */
        int own = borrow(client, fd);
        if (wal_database_of(getpid(), own, suffix, database) && strcmp(database, client->database) == 0) {
            return own;
        }
        close(own);
    }
    return -1;
}

static DIR *descriptors(const struct client *client) {
    char path[NAME_BYTES];
    snprintf(path, sizeof path, "%d/fd", client->pid);
    return opendir(path);
}

static void close_descriptors(DIR *all) {
    if (all != NULL) {
        closedir(all);
    }
}

static int borrow_first(const struct client *client, const char *suffix) {
    DIR *all = descriptors(client);
    int fd = borrow_next(client, all, suffix, false);
    close_descriptors(all);
    return fd;
}

static bool lock(int fd, short type, off_t byte) {
    return fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = type, .l_start = byte, .l_len = 1}) == 0;
}

/* Returns the number of a claim from `first` up to `end` that another description has, or 0 for none, or -1 on failure. */
static off_t find_claim(int index, off_t first, off_t end) {
    struct flock found = {.l_type = F_WRLCK, .l_start = CLAIMS + first, .l_len = end - first};
    if (fcntl(index, F_OFD_GETLK, &found) < 0) {
        return -1;
    }
    return found.l_type == F_UNLCK ? 0 : found.l_start > CLAIMS ? found.l_start - CLAIMS : CLAIMS;
}

/* Returns 0 once this VM holds the database, or the number of the VM that still holds it at the deadline, or -1 on failure. */
static off_t acquire(int index, off_t own, int64_t deadline_ms) {
    bool claimed = false;
    while (true) {
        off_t other = find_claim(index, 0, own);
        other = other != 0 ? other : find_claim(index, own + 1, CLAIMS + 1);
        if (other == 0 && claimed) {
            return 0;
        }
        if (other == 0) {
            if (!(claimed = lock(index, F_RDLCK, CLAIMS + own))) {
                return -1;
            }
            continue;
        }
        /* Of two VMs that claim at the same time, the one with the higher number gives way. */
        bool over = other < 0 || now_ms() >= deadline_ms;
        if (claimed && (over || other < own)) {
            claimed = !lock(index, F_UNLCK, CLAIMS + own);
        }
        if (over) {
            return other;
        }
        poll(NULL, 0, STEP_MS);
    }
}

/* Like acquire(), after this VM's earlier claims of the index. The index's slot in `turns` holds the end of its NO_WAIT_MS. */
static off_t acquire_in_turn(int index, off_t own, int turns) {
    struct stat status;
    int64_t no_wait_until_ms = 0;
    if (fstat(index, &status) < 0) {
        return -1;
    }
    off_t slot = (off_t)(status.st_ino % TURN_SLOTS * sizeof no_wait_until_ms);
    if (fcntl(turns, F_SETLKW, &(struct flock){.l_type = F_WRLCK, .l_start = slot, .l_len = 1}) < 0
        || pread(turns, &no_wait_until_ms, sizeof no_wait_until_ms, slot) < 0) {
        return -1;
    }
    bool waits = now_ms() >= no_wait_until_ms;
    off_t other = acquire(index, own, waits ? now_ms() + WAIT_MS : 0);
    no_wait_until_ms = other == 0 ? 0 : waits ? now_ms() + NO_WAIT_MS : no_wait_until_ms;
    return pwrite(turns, &no_wait_until_ms, sizeof no_wait_until_ms, slot) < 0 && other != 0 ? -1 : other;
}

/* Returns the number of new fences, or -1 on failure. */
static int fence(const struct client *client) {
    int count = 0;
    DIR *all = descriptors(client);
    for (int log; count >= 0 && (log = borrow_next(client, all, "-wal", true)) >= 0; close(log)) {
        count = lock(log, F_RDLCK, CLAIMS) ? count + 1 : -1;
    }
    close_descriptors(all);
    return count;
}

/* NFS drops its cache of a file when a lock is set. SQLite has set its own before the previous VM's last writes. */
static bool drop_cache(int fd) {
    return lock(fd, F_RDLCK, CLAIMS + 1) && lock(fd, F_UNLCK, CLAIMS + 1);
}

static bool log_ends_as_indexed(int log, const struct index_header *header) {
    struct frame_header last;
    off_t frame_bytes = (off_t)sizeof last + (header->page_bytes == 1 ? 65536 : header->page_bytes);
    return header->frames == 0
        || (pread(log, &last, sizeof last, LOG_HEADER_BYTES + (header->frames - 1) * frame_bytes) == sizeof last
            && memcmp(last.salt, header->salt, sizeof last.salt) == 0 && be32toh(last.checksum[0]) == header->checksum[0]
            && be32toh(last.checksum[1]) == header->checksum[1]);
}

/*
 * The index of a VM that has crashed can describe frames that never reached the server. SQLite trusts it while any process has
 * it open, even a refused one, but rebuilds it if its header is invalid. A reader cannot do that. Returns an error number or 0.
 */
static int take_over(struct files files) {
    static const struct index_header invalid;
    struct index_header header;
    if (!drop_cache(files.database) || !drop_cache(files.log) || pread(files.index, &header, sizeof header, 0) != sizeof header) {
        return EIO;
    }
    if (memcmp(&header, &invalid, sizeof header) == 0) {
        return 0;
    }
    if ((fcntl(files.index, F_GETFL) & O_ACCMODE) == O_RDONLY) {
        return log_ends_as_indexed(files.log, &header) ? 0 : EBUSY;
    }
    return pwrite(files.index, &invalid, sizeof invalid, 0) == sizeof invalid ? 0 : EIO;
}

static bool is_local(int fd) {
    struct statfs filesystem;
    return fstatfs(fd, &filesystem) == 0 && filesystem.f_type != NFS_SUPER_MAGIC;
}

static int claim(const struct client *client, struct files files, off_t own, int turns, int logs, struct wal_refusal *refusal) {
    if (files.index < 0) {
        return EIO;
    }
    if (files.database < 0 || files.log < 0 || is_local(files.database)) {
        return 0;
    }
    if (is_local(files.index)) {
        refusal->reason = WAL_LOG_NOT_SHARED; /* Only the file is mounted, so each VM would have its own log. */
        return EBUSY;
    }
    off_t other = acquire_in_turn(files.index, own, turns);
    if (other != 0) {
        refusal->reason = WAL_IN_USE;
        refusal->holder = (uint64_t)other;
        return other < 0 ? EIO : EBUSY;
    }
    refusal->reason = WAL_UNRECOVERED;
    int error = find_claim(files.index, own, own + 1) == own ? 0 : take_over(files);
    if (error == 0 && (fanotify_mark(logs, FAN_MARK_ADD, FAN_OPEN, files.log, NULL) < 0 || fence(client) < 0)) {
        error = EIO;
    }
    if (error != 0) {
        lock(files.index, F_UNLCK, CLAIMS + own);
    }
    return error;
}

int wal_claim(pid_t thread, int fd, uint64_t number, int turns, int logs, struct wal_refusal *refusal) {
    struct client client = client_of(thread, refusal->database);
    struct files files = {borrow(&client, fd), borrow_first(&client, ""), borrow_first(&client, "-wal")};
    int error = claim(&client, files, (off_t)number, turns, logs, refusal);
    /* Once the client continues, its own close must be the last, which releases the locks. */
    close(files.index);
    close(files.database);
    close(files.log);
    close(client.handle);
    return error;
}

void wal_fence_connections(int logs) {
    /* An event opens the log for reading. With the group of its writer, NFS would then keep that writer's locks in the guest. */
    setfsgid(UNUSED_GROUP);
    while (true) {
        struct fanotify_event_metadata event;
        char database[PATH_MAX];
        if (read(logs, &event, sizeof event) != sizeof event) {
            continue; /* The log is gone. */
        }
        bool named = wal_database_of(getpid(), event.fd, "-wal", database);
        close(event.fd);
        if (named) {
            struct client client = client_of(event.pid, database);
            /* The event comes just before the process gets its descriptor. */
            for (int step = 0; step < OPEN_STEPS && client.handle >= 0 && fence(&client) == 0; step++) {
                poll(NULL, 0, OPEN_STEP_MS);
            }
            close(client.handle);
        }
    }
}
