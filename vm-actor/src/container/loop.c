#include "shim.h"

#include <dirent.h>
#include <limits.h>
#include <linux/loop.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

enum { ATTEMPTS = 1000 };

/* Direct I/O needs blocks that are no smaller than those of the host's disk. */
enum { LAYER_BLOCK_BYTES = 4096 };

int loop_attach(int file, uint64_t offset, bool read_only, int block_bytes) {
    struct loop_config config = {.fd = file, .block_size = block_bytes, .info.lo_offset = offset};
    config.info.lo_flags = LO_FLAGS_AUTOCLEAR | (read_only ? LO_FLAGS_READ_ONLY : 0);
    int control = must(open("/dev/loop-control", O_RDWR | O_CLOEXEC), "open /dev/loop-control");
    for (int attempt = 1;; attempt++) {
        const char *path = text("/dev/loop%d", must(ioctl(control, LOOP_CTL_GET_FREE), "find a free loop device"));
        int loop = open(path, (read_only ? O_RDONLY : O_RDWR) | O_CLOEXEC);
        if (loop >= 0 && ioctl(loop, LOOP_CONFIGURE, &config) == 0) {
            close(control);
            close(file);
            return loop;
        }
        /* Another process may have taken the device. */
        must((errno == EBUSY || errno == ENXIO) && attempt < ATTEMPTS ? 0 : -1, "set up %s", path);
        close(loop);
        usleep(1000);
    }
}

/* Opens a block device if it is a read-only loop device of the whole file. Returns -1 otherwise. */
static int open_if_backed_by(const char *device, const char *path, const struct stat *file) {
    char backing[PATH_MAX];
    struct loop_info64 info;
    if (read_file(text("/sys/block/%s/loop/backing_file", device), backing, sizeof backing) < 0 || strstr(backing, basename(path)) == NULL) {
        return -1;
    }
    int loop = open(text("/dev/%s", device), O_RDONLY | O_CLOEXEC);
    if (ioctl(loop, LOOP_GET_STATUS64, &info) == 0 && info.lo_device == file->st_dev && info.lo_inode == file->st_ino &&
        info.lo_offset == 0 && info.lo_sizelimit == 0 && (info.lo_flags & LO_FLAGS_READ_ONLY) != 0) {
        return loop;
    }
    close(loop);
    return -1;
}

int loop_find(int file, const char *path) {
    struct stat status;
    must(fstat(file, &status), "inspect the layer %s", path);
    DIR *devices = fdopendir(must(open("/sys/block", O_RDONLY | O_CLOEXEC), "list /sys/block"));
    int loop = -1;
    for (struct dirent *entry; loop < 0 && (entry = readdir(devices)) != NULL;) {
        loop = open_if_backed_by(entry->d_name, path, &status);
    }
    closedir(devices);
    return loop;
}

int loop_of_layer(const char *path) {
    int file = must(open(path, O_RDONLY | O_CLOEXEC), "open the layer %s", path);
    /* Containers that start together would otherwise attach one device each, and cache the layer twice. */
    int lock = must(open(LOCKS, O_RDWR | O_CLOEXEC), "open " LOCKS);
    must(fcntl(lock, F_OFD_SETLKW, &(struct flock){.l_type = F_WRLCK, .l_start = LAYER_LOCK_AT, .l_len = 1}), "lock " LOCKS);
    int loop = loop_find(file, path);
    if (loop < 0) {
        loop = loop_attach(file, 0, true, LAYER_BLOCK_BYTES);
    } else {
        close(file);
    }
    close(lock);
    return loop;
}
