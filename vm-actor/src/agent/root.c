#define _GNU_SOURCE
#include "root.h"

#include "blocks.h"
#include "cmdline.h"
#include "deferred.h"
#include "grow.h"
#include "layers.h"
#include "modules.h"
#include "options.h"
#include "persistent/persistent.h"
#include "poll.h"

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

enum { WAIT_MS = 20000, STEP_MS = 10, PATH_BYTES = 256 };

static const char new_root[] = "/newroot";
static char path[PATH_BYTES]; /* The root device, once it is found. */

static bool wait_for(const char *which) {
    int64_t end = now_ms() + WAIT_MS;
    struct timespec step = {.tv_nsec = STEP_MS * 1000000L};
    while (!block_find(which, path, PATH_BYTES)) {
        if (now_ms() > end) {
            dprintf(2, "stardust-agent: the root device %s did not appear within %d s\n", which, WAIT_MS / 1000);
            return false;
        }
        nanosleep(&step, NULL);
        modules_for_devices();
    }
    return true;
}

static bool mount_plain(const char *type, unsigned long bits, const char *options) {
    /* Deleted files return their space to the host. The user's options come last, so that nodiscard wins. */
    char discarding[sizeof "discard," + OPTIONS_BYTES];
    snprintf(discarding, sizeof discarding, "discard,%s", options);
    int failed = mount(path, new_root, type, bits, strcmp(type, "ext4") == 0 ? discarding : options);
    if (failed < 0 && (errno == EACCES || errno == EROFS)) {
        failed = mount(path, new_root, type, bits | MS_RDONLY, options); /* Read-only, such as squashfs or a CD. */
    }
    if (failed < 0) {
        dprintf(2, "stardust-agent: cannot mount %s as %s: %s\n", path, type, strerror(errno));
    }
    return failed == 0;
}

bool root_mount(void) {
    const char *which = cmdline_word("stardust.root");
    const char *type = cmdline_word("stardust.rootfstype");
    const char *flags = cmdline_word("stardust.rootflags");
    char left[OPTIONS_BYTES];
    if (which == NULL) {
        dprintf(2, "stardust-agent: the kernel command line has no stardust.root=\n");
        return false;
    }
    if (!wait_for(which)) {
        return false;
    }
    type = type != NULL ? type : block_type(path);
    if (type == NULL) {
        dprintf(2, "stardust-agent: %s has no recognized file system; specify its type with stardust.rootfstype=\n", path);
        return false;
    }
    modules_for_filesystem(type);
    if (cmdline_word("stardust.volumes") != NULL || persistent_is_wanted()) {
        modules_for_filesystem("ext4");
    }
    unsigned long bits = options_read(flags == NULL ? "" : flags, 0, left);
    bits |= cmdline_word("stardust.ro") != NULL ? MS_RDONLY : 0;
    mkdir(new_root, 0755);
    bool mounted = layers_disk() != NULL ? layers_mount(new_root, bits, left) : mount_plain(type, bits, left);
    if (mounted && !deferred_is_lazy()) {
        root_grow(new_root);
    }
    return mounted;
}

void root_grow(const char *mount_point) {
    if (cmdline_word("stardust.grow") == NULL) {
        return;
    }
    if (layers_disk() != NULL) {
        layers_grow();
    } else {
        grow(path, mount_point);
    }
}

static void move(const char *folder) {
    char target[PATH_BYTES];
    snprintf(target, sizeof target, "%s%s", new_root, folder);
    mkdir(target, 0755);
    if (mount(folder, target, NULL, MS_MOVE, NULL) < 0) {
        dprintf(2, "stardust-agent: the root file system has no directory %s: %s\n", folder, strerror(errno));
    }
}

bool root_switch(void) {
    move("/dev");
    move("/proc");
    move("/sys");
    if (chdir(new_root) < 0 || mount(".", "/", NULL, MS_MOVE, NULL) < 0 || chroot(".") < 0 || chdir("/") < 0) {
        dprintf(2, "stardust-agent: cannot switch to the root: %s\n", strerror(errno));
        return false;
    }
    return true;
}

static void free_below(int folder, dev_t device) {
    int copy = openat(folder, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *all = copy < 0 ? NULL : fdopendir(copy);
    struct dirent *entry;
    while (all != NULL && (entry = readdir(all)) != NULL) {
        struct stat status;
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0
            || strcmp(entry->d_name, "modules") == 0
            || fstatat(folder, entry->d_name, &status, AT_SYMLINK_NOFOLLOW) < 0 || status.st_dev != device) {
            continue;
        }
        if (S_ISDIR(status.st_mode)) {
            int inner = openat(folder, entry->d_name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
            if (inner >= 0) {
                free_below(inner, device);
                close(inner);
            }
        }
        unlinkat(folder, entry->d_name, S_ISDIR(status.st_mode) ? AT_REMOVEDIR : 0);
    }
    if (all != NULL) {
        closedir(all);
    }
}

void root_free(int folder) {
    struct stat status;
    if (fstat(folder, &status) == 0) {
        free_below(folder, status.st_dev);
    }
}
