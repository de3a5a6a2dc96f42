/* Keeps the file system within the host's limit, and returns its free blocks to the host. */
#define _GNU_SOURCE
#include "internal.h"

#include "../little.h"

#include <errno.h>
#include <linux/fs.h>
#include <linux/fsmap.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/statfs.h>

enum { BLOCK = PERSISTENT_PAGE, BATCH = 1024, PAIR_BYTES = 16 };

/* Metadata up to the first size does not count as used. The margin is for metadata that is created between two scans. */
enum { FREE_OVERHEAD = 1 << 20, MARGIN = 32 << 10, MARGIN_DIVISOR = 16384 };

int space_update(int root, uint64_t overhead_bytes, struct persistent_status *status) {
    static int64_t applied = -1;
    struct statfs fs;
    int error = fstatfs(root, &fs) < 0 ? errno : control_status(status);
    if (error != 0) {
        return error;
    }
    uint64_t limit = status->limit_bytes;
    uint64_t margin = MARGIN + limit / MARGIN_DIVISOR;
    overhead_bytes += BLOCK; /* The resize inode has one block, which no scan finds. */
    uint64_t overhead = overhead_bytes < FREE_OVERHEAD ? overhead_bytes : FREE_OVERHEAD;
    /* Unlike a sum over the files, this includes deleted files that are still open. */
    uint64_t used = (fs.f_blocks - fs.f_bfree) * BLOCK;
    used = used > overhead ? used - overhead : 0;
    status->used_bytes = used > limit && used <= limit + margin ? limit : used;

    uint64_t allowed = (limit + overhead + margin) / BLOCK;
    int64_t reserved = fs.f_blocks > allowed ? (int64_t)(fs.f_blocks - allowed) : 0;
    error = reserved == applied ? 0 : setup_write(EXT4_SETTINGS "/reserved_clusters", reserved);
    applied = error == 0 ? reserved : -1;
    return error;
}

static int discard_free_blocks(int root, struct fsmap_head *map) {
    map->fmh_count = BATCH;
    map->fmh_keys[1] = (struct fsmap){.fmr_device = ~0U, .fmr_flags = ~0U, .fmr_physical = ~0ULL, .fmr_owner = ~0ULL, .fmr_offset = ~0ULL};
    while (ioctl(root, FS_IOC_GETFSMAP, map) == 0) {
        uint8_t pairs[BATCH * PAIR_BYTES];
        size_t length = 0;
        for (const struct fsmap *extent = map->fmh_recs; extent < map->fmh_recs + map->fmh_entries; extent++) {
            if ((extent->fmr_flags & FMR_OF_SPECIAL_OWNER) != 0 && extent->fmr_owner == FMR_OWN_FREE && extent->fmr_length > 0) {
                little_write(pairs + length, extent->fmr_physical, 8);
                little_write(pairs + length + 8, extent->fmr_length, 8);
                length += PAIR_BYTES;
            }
        }
        int error = length == 0 ? 0 : control_ask(HOST_DISCARD, pairs, length);
        if (error != 0 || map->fmh_entries < BATCH) {
            return error;
        }
        fsmap_advance(map);
    }
    return errno;
}

int space_discard(int root) {
    struct fsmap_head *map = calloc(1, fsmap_sizeof(BATCH));
    /* The freeze commits the deletions, and keeps the free blocks free until the host has answered. */
    int error = map == NULL || ioctl(root, FIFREEZE, 0) < 0 ? errno : 0;
    if (error == 0) {
        error = discard_free_blocks(root, map);
        ioctl(root, FITHAW, 0);
    }
    free(map);
    return error;
}
