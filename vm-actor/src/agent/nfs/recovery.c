/*
 * Answers the kernel's client tracking requests (linux/nfsd/cld.h, version 1). Each client that holds state has a file on the
 * server's replicated root disk. After a restart, only these clients may reclaim locks.
 */
#define _GNU_SOURCE
#include "nfs.h"

#include "../folders.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/nfsd/cld.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RECORDS "/clients"

/* A record's mode shows whether its client has been seen since the server started. */
enum { EARLIER = 0400, CURRENT = 0600 };
enum { PIPE_POLL_MS = 5 };

static int records;
static int kernel;

static const char *record_of(const struct cld_msg *message) {
    static char name[17];
    uint64_t hash = 0xcbf29ce484222325U;
    for (size_t i = 0; i < message->cm_u.cm_name.cn_len; i++) {
        hash = (hash ^ message->cm_u.cm_name.cn_id[i]) * 0x100000001b3U;
    }
    snprintf(name, sizeof name, "%016" PRIx64, hash);
    return name;
}

static bool create(const struct cld_msg *message) {
    int fd = openat(records, record_of(message), O_WRONLY | O_CREAT, CURRENT);
    size_t length = message->cm_u.cm_name.cn_len;
    bool good = fd >= 0 && write(fd, message->cm_u.cm_name.cn_id, length) == (ssize_t)length && fchmod(fd, CURRENT) == 0
        && fsync(fd) == 0;
    close(fd);
    return good;
}

static bool announce(const char *record, const struct cld_msg *request) {
    struct cld_msg message = *request;
    int fd = openat(records, record, O_RDONLY);
    ssize_t n = read(fd, message.cm_u.cm_name.cn_id, sizeof message.cm_u.cm_name.cn_id);
    close(fd);
    message.cm_status = -EINPROGRESS;
    message.cm_u.cm_name.cn_len = (uint16_t)n;
    return fchmodat(records, record, EARLIER, 0) == 0 && (n <= 0 || write(kernel, &message, sizeof message) > 0);
}

/* A client that has missed the grace period has lost its locks, and must not reclaim them after another restart. */
static bool forget_if_absent(const char *record, const struct cld_msg *request) {
    (void)request;
    struct stat status;
    return fstatat(records, record, &status, 0) == 0 && ((status.st_mode & 0777) == CURRENT || unlinkat(records, record, 0) == 0);
}

static bool each_record(bool (*action)(const char *, const struct cld_msg *), const struct cld_msg *request) {
    DIR *all = opendir(RECORDS);
    bool good = all != NULL;
    for (struct dirent *entry; good && (entry = readdir(all)) != NULL;) {
        good = entry->d_name[0] == '.' || action(entry->d_name, request);
    }
    return all != NULL && closedir(all) == 0 && good;
}

static bool handle(struct cld_msg *message) {
    switch (message->cm_cmd) {
    case Cld_GetVersion:
        message->cm_u.cm_version = 1;
        return true;
    case Cld_GraceStart:
        return each_record(announce, message);
    case Cld_GraceDone:
        return each_record(forget_if_absent, message);
    case Cld_Create:
        return create(message);
    case Cld_Remove:
        return unlinkat(records, record_of(message), 0) == 0 || errno == ENOENT;
    default:
        errno = EOPNOTSUPP;
        return false;
    }
}

void nfs_track_clients(const char *pipes) {
    char path[128];
    snprintf(path, sizeof path, "%s/nfsd/cld", pipes);
    records = folders_make(RECORDS) ? open(RECORDS, O_RDONLY | O_DIRECTORY) : -1;
    while (records >= 0 && (kernel = open(path, O_RDWR)) < 0) {
        poll(NULL, 0, PIPE_POLL_MS); /* The pipe appears when the server starts. */
    }
    struct pollfd source = {.fd = kernel, .events = POLLIN};
    while (records >= 0 && poll(&source, 1, -1) > 0 && source.revents == POLLIN) {
        struct cld_msg message;
        if (read(kernel, &message, sizeof message) == sizeof message) {
            message.cm_status = handle(&message) && fsync(records) == 0 ? 0 : (int16_t)-errno;
            if (write(kernel, &message, sizeof message) < 0) {
                break;
            }
        }
    }
    _exit(1);
}
