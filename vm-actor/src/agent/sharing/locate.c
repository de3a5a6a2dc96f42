/* Translates offsets in a file or block device to offsets on one of the VM's disks. */
#define _GNU_SOURCE
#include "sharing.h"

#include "../blocks.h"
#include "../sysfs.h"
#include "../window.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { BLOCK = 4096, MAX_PARTITIONS = 256, PATH_BYTES = 128 };

static const char root_serial[] = "disk-0";
static const char not_on_disk[] = "it is not stored directly on one of the VM's disks. Name a file of the image or of a volume";

int locate_piece(const struct location *location, uint64_t offset, struct piece *piece) {
    if (offset >= location->size) {
        return 0;
    }
    *piece = (struct piece){offset, location->start + offset, location->size - offset};
    if (location->is_device) {
        return 1;
    }
    union {
        struct fiemap map;
        uint8_t bytes[sizeof(struct fiemap) + sizeof(struct fiemap_extent)];
    } query = {.map = {.fm_start = offset, .fm_length = piece->length, .fm_flags = FIEMAP_FLAG_SYNC, .fm_extent_count = 1}};
    const struct fiemap_extent *extent = query.map.fm_extents;
    /* The disk has stale data where a file has only reserved space. */
    do {
        query.map.fm_start = offset;
        if (ioctl(location->fd, FS_IOC_FIEMAP, &query) < 0) {
            return -1;
        }
        piece->offset = extent->fe_logical > offset ? extent->fe_logical : offset;
        offset = extent->fe_logical + extent->fe_length;
        if (query.map.fm_mapped_extents == 0 || piece->offset >= location->size || offset <= piece->offset) {
            return 0;
        }
    } while ((extent->fe_flags & FIEMAP_EXTENT_UNWRITTEN) != 0);
    if ((extent->fe_flags & (FIEMAP_EXTENT_UNKNOWN | FIEMAP_EXTENT_ENCODED)) != 0) {
        errno = EOPNOTSUPP;
        return -1;
    }
    piece->disk_offset = location->start + extent->fe_physical + (piece->offset - extent->fe_logical);
    piece->length = (offset < location->size ? offset : location->size) - piece->offset;
    return 1;
}

static bool locate_device(dev_t device, struct location *location) {
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "/sys/dev/block/%u:%u", major(device), minor(device));
    location->start = strtoull(sysfs_read("%s/start", path), NULL, 10) * SECTOR_BYTES;
    snprintf(location->serial, sizeof location->serial, "%s", sysfs_read("%s/%sserial", path, location->start > 0 ? "../" : ""));
    return location->serial[0] != 0;
}

/* Adds the offsets of a disk's partitions to a set, and returns its new size. */
static size_t add_partitions(const char *disk, uint64_t *starts, size_t count) {
    char pattern[2 * PATH_BYTES];
    glob_t found;
    snprintf(pattern, sizeof pattern, "/sys/block/%s/*/start", disk);
    if (glob(pattern, 0, NULL, &found) != 0) {
        return count;
    }
    for (size_t i = 0; i < found.gl_pathc && count < MAX_PARTITIONS; i++) {
        starts[count] = strtoull(sysfs_read("%s", found.gl_pathv[i]), NULL, 10) * SECTOR_BYTES;
        size_t first = 0;
        while (starts[first] != starts[count]) {
            first++;
        }
        count += first == count;
    }
    globfree(&found);
    return count;
}

static bool disk_has(int disk, uint64_t offset, const uint8_t *expected, size_t length) {
    static _Alignas(BLOCK) uint8_t blocks[2 * BLOCK];
    size_t skip = offset % BLOCK;
    return pread(disk, blocks, sizeof blocks, (off_t)(offset - skip)) >= (ssize_t)(skip + length)
        && memcmp(blocks + skip, expected, length) == 0;
}

/*
 * An overlay reports where a file is within its layer, but not which layer that is. So the file is compared with each
 * partition of the root disk, until only one matches. The first block usually decides.
 */
static bool locate_layer(struct location *location) {
    char path[PATH_BYTES];
    uint64_t starts[MAX_PARTITIONS];
    if (!block_with_serial(root_serial, path, sizeof path)) {
        return false;
    }
    size_t count = add_partitions(basename(path), starts, 0);
    count = window_name() == NULL ? count : add_partitions(window_name(), starts, count);
    int disk = open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);
    struct piece piece;
    for (uint64_t at = 0; count > (at == 0 ? 0 : 1) && locate_piece(location, at, &piece) > 0;) {
        uint8_t block[BLOCK];
        ssize_t length = pread(location->fd, block, piece.length < BLOCK ? piece.length : BLOCK, (off_t)piece.offset);
        for (size_t i = count; i-- > 0;) {
            if (length <= 0 || !disk_has(disk, starts[i] + piece.disk_offset, block, (size_t)length)) {
                starts[i] = starts[--count];
            }
        }
        at = piece.offset + (uint64_t)length;
    }
    close(disk);
    location->start = count > 0 ? starts[0] : 0;
    strcpy(location->serial, root_serial);
    return count > 0;
}

const char *locate(const char *path, struct location *location) {
    struct stat file;
    struct statfs system;
    if (stat(path, &file) < 0 || statfs(path, &system) < 0) {
        return strerror(errno);
    }
    if (!S_ISBLK(file.st_mode) && !S_ISREG(file.st_mode)) {
        return "it is neither a regular file nor a block device";
    }
    *location = (struct location){.fd = open(path, O_RDONLY | O_CLOEXEC), .is_device = S_ISBLK(file.st_mode)};
    if (location->fd < 0) {
        return strerror(errno);
    }
    location->size = (uint64_t)lseek(location->fd, 0, SEEK_END);
    bool found = location->is_device             ? locate_device(file.st_rdev, location)
        : system.f_type == OVERLAYFS_SUPER_MAGIC ? locate_layer(location)
                                                 : locate_device(file.st_dev, location);
    return found ? NULL : not_on_disk;
}
