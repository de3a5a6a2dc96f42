#define _GNU_SOURCE
#include "grow.h"

#include "little.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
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

void grow_leaving(const char *disk, const char *folder, uint64_t tail_bytes) {
    struct statfs fs;
    uint64_t bytes;
    int device = open(disk, O_RDONLY | O_CLOEXEC);
    int root = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (device >= 0 && root >= 0 && ioctl(device, BLKGETSIZE64, &bytes) == 0 && fstatfs(root, &fs) == 0
        && fs.f_type == EXT4_SUPER_MAGIC && (fs.f_flags & MS_RDONLY) == 0) {
        bytes -= tail_bytes;
        uint64_t blocks = bytes / (uint64_t)fs.f_bsize;
        uint64_t end = end_of(device);
        if (end != 0 && end < bytes && (tail_bytes > 0 || !is_taken(device, end)) && ioctl(root, RESIZE_EXT4, &blocks) < 0) {
            dprintf(2, "stardust-agent: cannot grow the file system on %s to the size of the disk: %s\n", disk, strerror(errno));
        }
    }
    if (device >= 0) {
        close(device);
    }
    if (root >= 0) {
        close(root);
    }
}

void grow(const char *disk, const char *folder) {
    grow_leaving(disk, folder, 0);
}
