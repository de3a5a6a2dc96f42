/* Mounts a shared volume. The work runs in a child, because every access waits while the server is down. */
#define _GNU_SOURCE
#include "nfs.h"
#include "wal.h"

#include "../folders.h"
#include "../hotplug/job.h"
#include "../modules.h"
#include "../populate.h"
#include "../sysfs.h"
#include "../volumes.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <unistd.h>

enum { MAX_SHARES = 32, CONNECT_MS = 1000, RETRY_MS = 200 };

/*
 * A short timeout only makes the client reconnect sooner: a hard mount never gives up. Missing files are not cached, and
 * attributes only briefly, so that the changes of other VMs appear promptly.
 */
#define OPTIONS "vers=4.2,proto=tcp,hard,timeo=30,retrans=1,sec=sys,lookupcache=positive,actimeo=1,clientaddr=0.0.0.0,addr=%s"

/* The mount points, because the host repeats its requests. */
static char *mounted[MAX_SHARES];
static int count;

static bool answers(const char *server) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(NFS_PORT), .sin_addr.s_addr = inet_addr(server)};
    struct timeval limit = {.tv_sec = CONNECT_MS / 1000};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
    bool good = connect(fd, (struct sockaddr *)&address, sizeof address) == 0;
    close(fd);
    return good;
}

static void mount_export(const char *server, const char *export, const char *path) {
    char source[PATH_MAX + INET_ADDRSTRLEN];
    char options[sizeof OPTIONS + INET_ADDRSTRLEN];
    snprintf(source, sizeof source, "%s:%s", server, export);
    snprintf(options, sizeof options, OPTIONS, server);
    while (!answers(server) || mount(source, path, "nfs4", MS_NODEV, options) < 0) {
        if (errno == ENODEV || errno == EPROTONOSUPPORT) {
            job_exit(ENODEV, "the guest's kernel has no client for NFS 4.2 (nfsv4). Use a kernel that has it, with its modules");
        }
        if (errno == ENOENT || errno == ENOTDIR || errno == EINVAL || errno == EACCES) {
            job_exit(errno, "the file server refuses the mount: %s", strerror(errno));
        }
        if (job_is_over()) {
            job_exit(ETIMEDOUT, "its file server does not respond: see 'stardust ps'");
        }
        poll(NULL, 0, RETRY_MS);
    }
}

/* Creates the directory and fills it if it is empty. Several VMs may try that at once. */
static void prepare(const char *server, const char *export, const char *path, bool populates) {
    char file[2 * PATH_MAX];
    struct stat status;
    int covered = open(path, O_RDONLY | O_DIRECTORY);
    if (covered < 0 || fstat(covered, &status) < 0) {
        job_exit(errno, "cannot open the mount point: %s", strerror(errno));
    }
    mount_export(server, "/", path);
    snprintf(file, sizeof file, "%s%s", path, export);
    bool good = folders_make(file);
    if (good && populates && (volume_is_empty(file) || populate_is_unfinished(file))) {
        char lock[2 * PATH_MAX];
        snprintf(lock, sizeof lock, "%s" NFS_LOCK, path);
        int fd = open(lock, O_RDWR);
        good = fd >= 0 && flock(fd, LOCK_EX) == 0;
        if (good) {
            volume_give_owner(file, &status);
            good = populate(covered, file, volume_is_empty(file));
        }
        int error = errno;
        close(fd);
        errno = error;
    }
    int error = errno;
    umount2(path, MNT_DETACH);
    if (!good) {
        job_exit(error, "cannot create its first files: %s", strerror(error));
    }
}

/* Returns false, and mounts nothing, unless the export is a regular file. */
static bool mount_file(const char *server, const char *export, const char *path, bool read_only) {
    char root[] = "/dev/.stardust-XXXXXX";
    char file[sizeof root + PATH_MAX];
    struct stat status;
    if (mkdtemp(root) == NULL) {
        job_exit(errno, "cannot create a directory in /dev: %s", strerror(errno));
    }
    mount_export(server, "/", root);
    snprintf(file, sizeof file, "%s%s", root, export);
    bool is_file = lstat(file, &status) == 0 && S_ISREG(status.st_mode);
    bool failed = is_file && !folders_bind_file(file, path, read_only);
    int error = errno;
    umount2(root, MNT_DETACH);
    rmdir(root);
    if (failed) {
        job_exit(error, "cannot mount a file there: %s", strerror(error));
    }
    return is_file;
}

static void mount_shared(const struct frame *frame) {
    const char *server = job_text(frame, T_SERVER);
    const char *path = job_text(frame, T_PATH);
    const char *subpath = text_field(frame, T_FOLDER);
    char export[PATH_MAX];
    snprintf(export, sizeof export, NFS_VOLUME "%s%s", subpath == NULL ? "" : "/", subpath == NULL ? "" : subpath);
    if (!volume_is_place(path) || !volume_is_place(export) || strlen(server) >= INET_ADDRSTRLEN) {
        job_exit(EINVAL, "a mount request needs an address and a valid mount point");
    }
    /* As in Docker, a directory that the image lacks gives the volume neither files nor an owner. */
    bool populates = number_field(frame, T_MODE, 0) != 0 && access(path, F_OK) == 0;
    if (access("/sys/module/nfs", F_OK) < 0) {
        modules_of_image("nfsv4", NULL, NULL);
    }
    /* By default the host name identifies a client, and replicas can share it. */
    sysfs_write(job_text(frame, T_VALUE), "/sys/module/nfs/parameters/nfs4_unique_id");
    if (subpath != NULL && mount_file(server, export, path, number_field(frame, T_CODE, 0) != 0)) {
        return;
    }
    if (!folders_make(path)) {
        job_exit(errno, "cannot create the mount point: %s", strerror(errno));
    }
    if (populates || subpath != NULL) {
        prepare(server, export, path, populates);
    }
    mount_export(server, export, path);
    /* Mounted read-only at once, it would not share its page cache with the VM's other mounts. SQLite's WAL mode needs that. */
    if (number_field(frame, T_CODE, 0) != 0 && mount(NULL, path, NULL, MS_REMOUNT | MS_BIND | MS_NODEV | MS_RDONLY, NULL) < 0) {
        int error = errno;
        umount2(path, MNT_DETACH);
        job_exit(error, "cannot make the mount read-only: %s", strerror(error));
    }
}

static void remember(const struct frame *frame) {
    if (count < MAX_SHARES) {
        mounted[count++] = text_field(frame, T_PATH);
    }
}

void nfs_mount(const struct frame *frame) {
    char *path = text_field(frame, T_PATH);
    bool known = false;
    for (int i = 0; path != NULL && i < count; i++) {
        known = known || (mounted[i] != NULL && strcmp(mounted[i], path) == 0);
    }
    free(path);
    if (known) {
        send_frame(F_DONE, frame->stream, NULL, 0);
    } else if (wal_guard_is_wanted() && !wal_is_guarded()) {
        fail(frame->stream, ENOSYS,
            "the guest's kernel cannot protect SQLite databases from other VMs. Use Linux 5.6 or later with seccomp and fanotify, or set"
            " 'cmdline: stardust.wal=unguarded'");
    } else {
        job_start(frame, mount_shared, remember);
    }
}
