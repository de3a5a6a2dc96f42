#define _GNU_SOURCE
#include "volumes.h"

#include "blocks.h"
#include "container.h"
#include "early.h"
#include "folders.h"
#include "grow.h"
#include "hotplug/hotplug.h"
#include "nfs/nfs.h"
#include "poll.h"
#include "populate.h"
#include "setup.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { MAX_VOLUMES = 32, SERIAL_BYTES = 20, MAX_PATH = 4096, DEVICE_BYTES = 320, WAIT_MS = 3000, STEP_MS = 20 };

static const char disk_type[] = "ext4";
static const char folder_type[] = "virtiofs";

/* The mounted volumes, because the host may repeat a request. */
static struct volume {
    char serial[SERIAL_BYTES + 1];
    char *path;
} mounted[MAX_VOLUMES];
static int count;

static bool is_serial(const char *text) {
    size_t length = text == NULL ? 0 : strlen(text);
    return length > 0 && length <= SERIAL_BYTES && strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-") == length;
}

static bool is_host_place(const char *path) {
    static const char *const system_folders[] = {"/proc", "/sys", "/dev"};
    if (path == NULL || path[0] != '/' || strlen(path) >= MAX_PATH) {
        return false;
    }
    for (const char *at = path; *at != 0;) {
        size_t length = strcspn(at + 1, "/");
        bool dots = (length == 1 && at[1] == '.') || (length == 2 && at[1] == '.' && at[2] == '.');
        if (length == 0 || dots) {
            return false;
        }
        at += 1 + length;
    }
    for (size_t i = 0; i < sizeof system_folders / sizeof *system_folders; i++) {
        if (folders_is_within(path, system_folders[i])) {
            return false;
        }
    }
    return strcmp(path, "/run") != 0;
}

bool volume_is_place(const char *path) { return is_host_place(path) && !folders_is_within(path, "/run"); }

/* A disk may appear shortly after the root disk. */
static bool await_disk(const char *serial, char path[DEVICE_BYTES]) {
    int64_t end = now_ms() + WAIT_MS;
    struct timespec step = {.tv_nsec = STEP_MS * 1000000L};
    while (!block_with_serial(serial, path, DEVICE_BYTES)) {
        if (now_ms() > end) {
            return false;
        }
        nanosleep(&step, NULL);
    }
    return true;
}

bool volume_is_empty(const char *path) {
    DIR *all = opendir(path);
    int entries = 0;
    while (all != NULL && entries <= 2 && readdir(all) != NULL) {
        entries++;
    }
    if (all != NULL) {
        closedir(all);
    }
    return all != NULL && entries <= 2;
}

void volume_give_owner(const char *path, const struct stat *covered) {
    struct stat root;
    bool as_formatted = stat(path, &root) == 0 && root.st_uid == 0 && root.st_gid == 0 && (root.st_mode & 07777) == 0755;
    if (as_formatted && volume_is_empty(path) &&
        (chown(path, covered->st_uid, covered->st_gid) < 0 || chmod(path, covered->st_mode & 07777) < 0)) {
        dprintf(2, "stardust-agent: cannot change the owner of %s: %s\n", path, strerror(errno));
    }
}

/* Like mount_disk, for a host directory, which keeps its owner on the host. */
static const char *mount_folder(const char *tag, const char *path, bool read_only) {
    if (!folders_make(path)) {
        return "cannot create the mount point";
    }
    int64_t end = now_ms() + WAIT_MS;
    while (mount(tag, path, folder_type, MS_NODEV | (read_only ? MS_RDONLY : 0), NULL) < 0) {
        /* EINVAL: the tag is unknown, perhaps because the kernel is still probing a new device. */
        if (errno != EINVAL || now_ms() > end) {
            return "the VM has no such virtio-fs device";
        }
        nanosleep(&(struct timespec){.tv_nsec = STEP_MS * 1000000L}, NULL);
    }
    return NULL;
}

/* The host serves a directory that holds only the file. */
static const char *mount_file(const char *tag, const char *path, bool read_only) {
    if (in_container()) {
        return folders_make_file(path) && container_mount(tag, path) ? NULL : "cannot mount a file there";
    }
    char directory[] = "/dev/.stardust-XXXXXX";
    char file[sizeof directory + sizeof "/file"];
    const char *wrong = hotplug_load(folder_type);
    if (wrong != NULL || mkdtemp(directory) == NULL) {
        return wrong != NULL ? wrong : "cannot create a directory in /dev";
    }
    snprintf(file, sizeof file, "%s/file", directory);
    wrong = mount_folder(tag, directory, read_only);
    if (wrong == NULL && !folders_bind_file(file, path, read_only)) {
        wrong = "cannot mount a file there";
    }
    int error = errno;
    umount2(directory, MNT_DETACH);
    rmdir(directory);
    errno = error;
    return wrong;
}

/* Deleted files return their space to the host. Unused inode tables read as zeros already. */
static const char writable_options[] = "discard,noinit_itable";

/* Returns NULL on success. Otherwise returns the problem and sets errno. */
static const char *mount_disk(const char *serial, const char *path, bool read_only) {
    char disk[DEVICE_BYTES];
    struct stat covered;
    early_attach_volumes();
    if (!await_disk(serial, disk)) {
        errno = ENODEV;
        return "the VM has no such disk";
    }
    if (!folders_make(path) || stat(path, &covered) < 0) {
        return "cannot create the mount point";
    }
    if (mount(disk, path, disk_type, MS_NODEV | (read_only ? MS_RDONLY : 0), read_only ? NULL : writable_options) < 0) {
        return read_only && errno == EROFS ? "the volume was not cleanly unmounted: mount it read-write once to recover it"
                                           : "the disk cannot be mounted";
    }
    if (!read_only) {
        if (strcmp(path, NFS_ROOT NFS_VOLUME) != 0) { /* The clients of a file server choose the owner. */
            volume_give_owner(path, &covered);
        }
        grow(disk, path);
    }
    return NULL;
}

static const char *mount_any(const char *name, const char *path, bool is_folder, bool read_only) {
    struct stat covered;
    if (!in_container()) {
        const char *wrong = hotplug_load(is_folder ? folder_type : disk_type);
        return wrong != NULL ? wrong : (is_folder ? mount_folder : mount_disk)(name, path, read_only);
    }
    if (!folders_make(path) || stat(path, &covered) < 0 || !container_mount(name, path)) {
        return "cannot create the mount point";
    }
    if (!is_folder && !read_only) {
        volume_give_owner(path, &covered);
    }
    return NULL;
}

/* Like mount_any, for a writable volume that starts with the files that it covers. */
static const char *mount_populated(const char *serial, const char *path) {
    int covered = folders_make(path) ? open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (covered < 0) {
        return "cannot create the mount point";
    }
    const char *wrong = mount_any(serial, path, false, false);
    bool failed = wrong == NULL && !populate(covered, path, volume_is_empty(path));
    int error = errno;
    close(covered);
    if (failed) {
        umount2(path, MNT_DETACH);
    }
    errno = error;
    return failed ? "cannot copy the image's files into it" : wrong;
}

static struct volume *find(const char *serial) {
    for (int i = 0; i < count; i++) {
        if (strcmp(mounted[i].serial, serial) == 0) {
            return &mounted[i];
        }
    }
    return NULL;
}

void volume_forget(const char *serial) {
    struct volume *volume = find(serial);
    if (volume != NULL) {
        free(volume->path);
        *volume = mounted[--count];
    }
}

static void done(uint32_t stream) {
    send_frame(F_DONE, stream, NULL, 0);
}

void volume_mount(const struct frame *frame) {
    char *tag = text_field(frame, T_FOLDER);
    char *serial = tag != NULL ? tag : text_field(frame, T_NAME);
    char *path = text_field(frame, T_PATH);
    bool read_only = number_field(frame, T_CODE, 0) != 0;
    struct volume *known = is_serial(serial) ? find(serial) : NULL;
    if (!is_serial(serial) || !(tag != NULL ? is_host_place : volume_is_place)(path)) {
        fail(frame->stream, EINVAL, "a mount request needs a disk serial number or a virtio-fs tag, and a valid mount point");
    } else if (known != NULL && strcmp(known->path, path) == 0) {
        done(frame->stream);
    } else if (known != NULL || count == MAX_VOLUMES) {
        fail(frame->stream, EBUSY, "the disk is already mounted, or too many volumes are mounted");
    } else {
        bool populates = tag == NULL && !read_only && number_field(frame, T_MODE, 0) != 0;
        bool is_file = tag != NULL && number_field(frame, T_MODE, 0) != 0;
        setup_create_mount_point(path, is_file);
        const char *wrong = populates ? mount_populated(serial, path)
                            : is_file ? mount_file(tag, path, read_only)
                                      : mount_any(serial, path, tag != NULL, read_only);
        if (wrong != NULL) {
            fail(frame->stream, errno, "%s", wrong);
        } else {
            struct volume *volume = &mounted[count++];
            strcpy(volume->serial, serial);
            volume->path = path;
            path = NULL;
            done(frame->stream);
        }
    }
    free(serial);
    free(path);
}
