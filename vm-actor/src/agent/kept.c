#define _GNU_SOURCE
#include "kept.h"

#include "folders.h"
#include "hotplug/job.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PART_BYTES = 16 << 10, MODES = 07777 };

/*
 * The entries of the volume. `applied` is the last version of the source, against which both sides are compared. Its
 * modification time is the time at which that version was submitted.
 */
static const char file[] = "file";
static const char applied[] = "applied";
static const char unfinished[] = "new";
static const char pending[] = "pending";
static const char lock[] = "lock";

static void require(bool good) {
    if (!good) {
        job_exit(errno, "cannot update the file in its volume: %s", strerror(errno));
    }
}

static struct stat status_of(const char *path) {
    struct stat status;
    require(stat(path, &status) == 0);
    return status;
}

static bool has_same_content(const char *one, const char *other) {
    static char parts[2][PART_BYTES];
    FILE *in[2] = {fopen(one, "re"), fopen(other, "re")};
    require(in[0] != NULL && in[1] != NULL);
    size_t length;
    bool same;
    do {
        length = fread(parts[0], 1, PART_BYTES, in[0]);
        same = fread(parts[1], 1, PART_BYTES, in[1]) == length && memcmp(parts[0], parts[1], length) == 0;
    } while (same && length > 0);
    require(!ferror(in[0]) && !ferror(in[1]));
    fclose(in[0]);
    fclose(in[1]);
    return same;
}

static void set_owner_and_mode(const char *path, const struct stat *like) {
    require(chown(path, like->st_uid, like->st_gid) == 0 && chmod(path, like->st_mode & MODES) == 0);
}

static void copy(const char *source, const char *target) {
    int from = open(source, O_RDONLY);
    int to = open(target, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW, 0600);
    require(from >= 0 && to >= 0);
    for (ssize_t sent = 1; sent > 0;) {
        sent = sendfile(to, from, NULL, 1 << 20);
        require(sent >= 0);
    }
    struct stat status = status_of(source);
    set_owner_and_mode(target, &status);
    require(fsync(to) == 0 && close(to) == 0 && close(from) == 0);
}

static void rename_durably(const char *from, const char *to) {
    int directory = open(".", O_RDONLY | O_DIRECTORY);
    require(directory >= 0 && rename(from, to) == 0 && fsync(directory) == 0 && close(directory) == 0);
}

static bool exists(const char *path) {
    bool found = access(path, F_OK) == 0;
    require(found || errno == ENOENT);
    return found;
}

/* The file keeps its inode, because other VMs may have mounted it. After a crash, the next start repeats this step. */
static void apply_pending(void) {
    copy(pending, file);
    rename_durably(pending, applied);
}

static uint64_t modified_ms(const char *path) {
    struct timespec time = status_of(path).st_mtim;
    return (uint64_t)time.tv_sec * 1000 + (uint64_t)time.tv_nsec / 1000000;
}

static void set_modified_ms(const char *path, uint64_t ms) {
    struct timespec time = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000};
    int fd = open(path, O_RDONLY | O_NOFOLLOW);
    require(fd >= 0 && futimens(fd, (struct timespec[]){time, time}) == 0 && fsync(fd) == 0 && close(fd) == 0);
}

static void update(const char *source, uint64_t submitted_ms) {
    if (exists(pending)) {
        apply_pending();
    }
    bool is_new = !exists(file);
    if (!is_new && submitted_ms < modified_ms(applied)) {
        return; /* After a rollback, or beside a VM of a later deploy. */
    }
    if (is_new || !has_same_content(source, applied)) {
        if (!is_new && !has_same_content(file, source) && !has_same_content(file, applied)) {
            job_exit(EEXIST, "the file has changed both in the VM and at its source. Undo the edit of the source and deploy. "
                             "Then fetch the VM's file with 'stardust cp'");
        }
        copy(source, unfinished);
        set_modified_ms(unfinished, submitted_ms);
        rename_durably(unfinished, pending);
        apply_pending();
    } else if (submitted_ms > modified_ms(applied)) {
        set_modified_ms(applied, submitted_ms);
    }
    struct stat wanted = status_of(source);
    struct stat had = status_of(applied);
    if (wanted.st_mode != had.st_mode || wanted.st_uid != had.st_uid || wanted.st_gid != had.st_gid) {
        set_owner_and_mode(file, &wanted);
        set_owner_and_mode(applied, &wanted);
    }
}

void kept_mount(const char *source, uint64_t submitted_ms, const char *volume, const char *path, bool read_only) {
    if (chdir(volume) < 0 || status_of(".").st_dev == status_of("..").st_dev) {
        job_exit(ENOENT, "no volume is mounted at %s", volume);
    }
    /* The VMs of a shared volume can start at the same time. The exit of the job releases the lock. */
    int fd = open(lock, O_RDWR | O_CREAT | O_NOFOLLOW, 0600);
    require(fd >= 0 && flock(fd, LOCK_EX) == 0);
    update(source, submitted_ms);
    if (!folders_bind_file(file, path, read_only)) {
        job_exit(errno, "cannot mount the file: %s", strerror(errno));
    }
    unlink(source); /* It takes memory. */
}
