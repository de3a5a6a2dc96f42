#define _GNU_SOURCE
#include "grow.h"

#include "little.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sched.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

/* From fs/ext4/ext4.h; no user space header defines it. */
#define RESIZE_EXT4 _IOW('f', 16, uint64_t)

enum { LOOK_BYTES = 1 << 20, PIECE_BYTES = 64 << 10, SUPERBLOCK_AT = 1024, SUPERBLOCK_BYTES = 1024 };

/* Returns the size in bytes of the ext4 file system on a disk, or 0 if it cannot be read. */
static uint64_t end_of(int device) {
    uint8_t block[SUPERBLOCK_BYTES];
    if (pread(device, block, sizeof block, SUPERBLOCK_AT) != sizeof block || little32(block + 0x18) > 6) {
        return 0;
    }
    return (little32(block + 0x4) | (uint64_t)little32(block + 0x150) << 32) << (10 + little32(block + 0x18));
}

/* Whether there is data right after the file system, which growing would overwrite. */
static bool is_taken(int device, uint64_t at) {
    static uint8_t piece[PIECE_BYTES];
    for (uint64_t end = at + LOOK_BYTES; at < end; at += sizeof piece) {
        ssize_t n = pread(device, piece, sizeof piece, (off_t)at);
        for (ssize_t i = 0; i < n; i++) {
            if (piece[i] != 0) {
                return true;
            }
        }
    }
    return false;
}

static int resize(const char *disk, int device, int root, uint64_t tail_bytes) {
    struct statfs fs;
    struct stat node;
    struct stat directory;
    uint64_t bytes;
    if (ioctl(device, BLKGETSIZE64, &bytes) < 0 || fstatfs(root, &fs) < 0 || fstat(device, &node) < 0 || fstat(root, &directory) < 0) {
        return errno;
    }
    uint64_t end = fs.f_type == EXT4_SUPER_MAGIC && directory.st_dev == node.st_rdev ? end_of(device) : 0;
    uint64_t blocks = (bytes - tail_bytes) / (uint64_t)fs.f_bsize;
    if (end == 0 || (fs.f_flags & MS_RDONLY) != 0) {
        return end == 0 ? EOPNOTSUPP : EROFS;
    }
    if (end >= bytes - tail_bytes) {
        return 0;
    }
    if (tail_bytes == 0 && is_taken(device, end)) {
        return ENOTEMPTY;
    }
    int error = ioctl(root, RESIZE_EXT4, &blocks) < 0 ? errno : 0;
    if (error != 0) {
        dprintf(2, "stardust-agent: cannot grow the file system on %s to the size of the disk: %s\n", disk, strerror(error));
    }
    return error;
}

int grow_leaving(const char *disk, const char *folder, uint64_t tail_bytes) {
    int device = open(disk, O_RDONLY | O_CLOEXEC);
    int root = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error = device < 0 || root < 0 ? errno : resize(disk, device, root, tail_bytes);
    if (device >= 0) {
        close(device);
    }
    if (root >= 0) {
        close(root);
    }
    return error;
}

void grow_allow(const char *folder) {
    struct statfs fs;
    if (statfs(folder, &fs) == 0 && (fs.f_flags & MS_RDONLY) != 0 && unshare(CLONE_NEWNS) == 0) {
        mount(NULL, folder, NULL, MS_REMOUNT | MS_BIND, NULL);
    }
}

int grow(const char *disk, const char *folder) {
    return grow_leaving(disk, folder, 0);
}
