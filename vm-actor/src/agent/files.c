#define _GNU_SOURCE
#include "files.h"

#include "folders.h"
#include "hotplug/job.h"
#include "kept.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

enum { MAX_SLOTS = 64, MODES = 07777 };

static const char store[] = "/run/stardust-files";
static bool has_store;
static bool mounted[MAX_SLOTS];

/* Returns the path of an entry in a slot, or NULL with errno. `name` is NULL for the slot itself. */
static const char *stored(uint64_t slot, const char *name) {
    static char path[PATH_MAX];
    has_store = has_store || (folders_make(store) && mount("tmpfs", store, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0700") == 0);
    if (!has_store) {
        return NULL;
    }
    int length = snprintf(path, sizeof path, "%s/%d%s%s", store, (int)slot, name == NULL ? "" : "/", name == NULL ? "" : name);
    errno = slot < MAX_SLOTS ? ENAMETOOLONG : EINVAL;
    return slot < MAX_SLOTS && (size_t)length < sizeof path ? path : NULL;
}

static bool write_part(const char *path, const struct frame *frame) {
    struct field bytes = {0};
    off_t offset = (off_t)number_field(frame, T_OFFSET, 0);
    int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC | (offset == 0 ? O_TRUNC : 0), 0600);
    if (fd < 0) {
        return false;
    }
    errno = ENOSPC; /* A short write sets no errno. */
    bool good = !find_field(frame, T_BYTES, &bytes) || pwrite(fd, bytes.bytes, bytes.length, offset) == (ssize_t)bytes.length;
    int error = errno;
    close(fd);
    errno = error;
    return good;
}

/* The host starts again after a lost connection, so the entry may exist. */
static bool create(const char *path, const struct frame *frame, const char *link) {
    mode_t mode = (mode_t)number_field(frame, T_MODE, 0);
    bool created = link != NULL   ? symlink(link, path) == 0 || errno == EEXIST
                   : S_ISDIR(mode) ? mkdir(path, 0700) == 0 || errno == EEXIST
                                   : write_part(path, frame);
    return created && lchown(path, (uid_t)number_field(frame, T_OWNER, 0), (gid_t)number_field(frame, T_GROUP, 0)) == 0
           && (link != NULL || chmod(path, mode & MODES) == 0);
}

void files_put(const struct frame *frame) {
    char *name = text_field(frame, T_NAME);
    char *link = text_field(frame, T_LINK);
    const char *path = stored(number_field(frame, T_VALUE, MAX_SLOTS), name);
    if (path != NULL && create(path, frame, link)) {
        send_frame(F_DONE, frame->stream, NULL, 0);
    } else {
        fail(frame->stream, errno, "cannot store it in the guest's memory");
    }
    free(name);
    free(link);
}

static const char *mount_slot(uint64_t slot, const char *path) {
    struct stat status;
    const char *source = stored(slot, NULL);
    if (source == NULL || stat(source, &status) < 0) {
        return "its content has not arrived";
    }
    if (access(path, F_OK) < 0 && !(S_ISDIR(status.st_mode) ? folders_make : folders_make_file)(path)) {
        return "cannot create the mount point";
    }
    if (mount(source, path, NULL, MS_BIND, NULL) < 0) {
        return errno == ENOTDIR ? "a file can only cover a file, and a directory only a directory" : "the kernel refused it";
    }
    mounted[slot] = true;
    return NULL;
}

static void mount_kept(const struct frame *frame) {
    const char *source = stored(number_field(frame, T_VALUE, MAX_SLOTS), NULL);
    if (source == NULL) {
        job_exit(errno, "its content has not arrived");
    }
    kept_mount(source, number_field(frame, T_MODIFIED, 0), job_text(frame, T_FOLDER), job_text(frame, T_PATH),
               number_field(frame, T_CODE, 0) != 0);
}

static void remember_kept(const struct frame *frame) { mounted[number_field(frame, T_VALUE, MAX_SLOTS)] = true; }

/* The flag belongs to the file system, so it applies to the mounts of all slots. */
static const char *protect_store(void) {
    bool good = !has_store || mount(NULL, store, NULL, MS_REMOUNT | MS_RDONLY | MS_NOSUID | MS_NODEV, NULL) == 0;
    return good ? NULL : "cannot make the files read-only";
}

void files_mount(const struct frame *frame) {
    uint64_t slot = number_field(frame, T_VALUE, MAX_SLOTS);
    char *path = text_field(frame, T_PATH);
    struct field volume;
    const char *wrong = NULL;
    if (slot >= MAX_SLOTS || (path != NULL && *path != '/')) {
        errno = EINVAL;
        wrong = "the request needs a slot and an absolute path";
    } else if (path == NULL) {
        wrong = number_field(frame, T_MODE, 0) != 0 ? protect_store() : NULL;
    } else if (!mounted[slot] && find_field(frame, T_FOLDER, &volume)) {
        job_start(frame, mount_kept, remember_kept); /* A shared volume can block. */
        free(path);
        return;
    } else if (!mounted[slot]) {
        wrong = mount_slot(slot, path);
    }
    if (wrong != NULL) {
        fail(frame->stream, errno, "%s", wrong);
    } else {
        struct fields fields;
        fields_begin(&fields);
        add_number(&fields, T_CODE, mounted[slot]);
        send_fields(F_DONE, frame->stream, &fields);
    }
    free(path);
}
