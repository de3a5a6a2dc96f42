/* Flushes and unmounts a disk or a host directory: all of its mounts, or none. */
#define _GNU_SOURCE
#include "hotplug.h"

#include "../blocks.h"
#include "../options.h"
#include "../poll.h"
#include "mmio.h"
#include "storage.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

/* Brief users, such as udev or a process that is exiting, get this long to finish. */
enum { GRACE_MS = 1000, TEXT_BYTES = 360 };

static char problem[TEXT_BYTES];

static bool mount_filesystem(const struct mount *old, const char *point) {
    char left[OPTIONS_BYTES];
    unsigned long flags = options_read(old->filesystem_options, 0, left);
    return mount(old->source, point, old->type, flags, left) == 0;
}

static bool bind_part(const struct mount *old) {
    char whole[] = "/dev/.stardust-XXXXXX";
    char part[PATH_MAX];
    bool bound = mkdtemp(whole) != NULL && mount_filesystem(old, whole)
        && snprintf(part, sizeof part, "%s%s", whole, old->root) < (int)sizeof part && mount(part, old->point, NULL, MS_BIND, NULL) == 0;
    umount2(whole, MNT_DETACH);
    rmdir(whole);
    return bound;
}

static void mount_again(const struct mount *old) {
    char left[OPTIONS_BYTES];
    const char *subvolume = strstr(old->filesystem_options, "subvol=");
    bool whole = strcmp(old->root, subvolume == NULL ? "/" : subvolume + strlen("subvol=")) == 0;
    if (!(whole ? mount_filesystem(old, old->point) : bind_part(old))
        || mount(NULL, old->point, NULL, options_read(old->options, MS_REMOUNT | MS_BIND, left), NULL) < 0) {
        size_t length = strlen(problem);
        snprintf(problem + length, sizeof problem - length, ". %s could not be mounted again", old->point);
    }
}

/* An exclusive open fails while any file system on the disk is active, even one that no process can see. */
static bool flush_disk(const char *disk) {
    int64_t end = now_ms() + GRACE_MS;
    int fd;
    while ((fd = open(disk, O_RDONLY | O_EXCL | O_CLOEXEC)) < 0 && errno == EBUSY) {
        if (now_ms() > end || !job_wait(NULL)) {
            strcpy(problem, "an overlay, a detached mount or a mount namespace without processes uses it. Remove that and try again");
            return false;
        }
    }
    bool flushed = fd >= 0 && fsync(fd) == 0;
    if (!flushed) {
        snprintf(problem, sizeof problem, "flushing failed: %m. See 'dmesg' in the guest");
    }
    close(fd);
    return flushed;
}

static bool is_unused(const struct storage *storage) {
    if (storage->disk != NULL && flush_disk(storage->disk)) {
        return true;
    }
    const char *holder = storage_holder(storage, NULL);
    if (holder != NULL) {
        snprintf(problem, sizeof problem, "%s", holder);
    }
    return storage->disk == NULL && holder == NULL;
}

/* A path leads elsewhere if the mount is covered, or if the unmount of a peer has propagated to it. */
static bool is_reachable(const struct mount *mount) {
    struct statx top;
    return statx(AT_FDCWD, mount->point, AT_STATX_DONT_SYNC, STATX_MNT_ID, &top) == 0
        && ((top.stx_mask & STATX_MNT_ID) == 0 || top.stx_mnt_id == mount->id);
}

static bool is_unmounted(const struct storage *storage) {
    for (const struct mount *mount = mountinfo_read("self"); mount != NULL; mount = mount->next) {
        if (storage_has_mount(storage, mount)) {
            snprintf(problem, sizeof problem, "another mount covers %s. Unmount it and try again", mount->point);
            return false;
        }
    }
    return true;
}

/* Unmounts this mount and the remaining ones. On failure, restores them in reverse order. */
static bool unmount_from(const struct storage *storage, const struct mount *mount) {
    while (mount != NULL && !(storage_has_mount(storage, mount) && is_reachable(mount))) {
        mount = mount->next;
    }
    if (mount == NULL) {
        return is_unmounted(storage) && is_unused(storage);
    }
    if (umount2(mount->point, UMOUNT_NOFOLLOW) < 0) {
        snprintf(problem, sizeof problem, "cannot unmount %s: %m. Stop the programs that use it and try again", mount->point);
        return false;
    }
    if (!unmount_from(storage, mount->next)) {
        mount_again(mount);
        return false;
    }
    return true;
}

/* Flushing can take long, so it comes first: after a timeout, everything is still mounted. */
static void flush_mounts(const struct storage *storage, const struct mount *mounts) {
    for (const struct mount *mount = mounts; mount != NULL; mount = mount->next) {
        int fd = storage_has_mount(storage, mount) ? open(mount->point, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
        if (fd >= 0 && (syncfs(fd) < 0 || close(fd) < 0)) {
            job_exit(errno, "the guest cannot flush %s: %m. See 'dmesg' in the guest", mount->point);
        }
    }
}

static void release(struct storage *storage, const char *name) {
    const struct mount *mounts = mountinfo_read("self");
    if (mounts == NULL) {
        job_exit(ENOENT, "the guest cannot list its mounts. Mount /proc in the guest and try again");
    }
    storage_identify(storage, mounts);
    flush_mounts(storage, mounts);
    int64_t end = now_ms() + GRACE_MS;
    for (const char *holder; (holder = storage_holder(storage, mounts)) != NULL;) {
        if (now_ms() > end || !job_wait("/block/")) {
            job_exit(EBUSY, "the guest cannot release %s: %s", name, holder);
        }
    }
    if (job_is_over()) {
        job_exit(ETIMEDOUT, "the guest did not flush %s in time. Try again", name);
    }
    if (!unmount_from(storage, mounts)) {
        job_exit(EBUSY, "the guest cannot release %s: %s", name, problem);
    }
}

void disk_release(const struct frame *frame) {
    char disk[PATH_MAX];
    if (block_with_serial(job_text(frame, T_NAME), disk, sizeof disk)) {
        release(&(struct storage){.disk = disk}, disk);
        mmio_release("block", basename(disk));
    }
}

void folder_release(const struct frame *frame) {
    release(&(struct storage){.tag = job_text(frame, T_NAME)}, job_text(frame, T_PATH));
    mmio_release_slot(number_field(frame, T_VALUE, UINT32_MAX));
}
