/* Brings the memory of virtio-mem devices online. */
#define _GNU_SOURCE
#include "hotplug.h"

#include "../sysfs.h"
#include "mmio.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BLOCKS "/sys/devices/system/memory/"
#define PARAMETERS "/sys/module/memory_hotplug/parameters/"

enum { LINE_BYTES = 256 };

/*
 * Only movable memory can be removed reliably, but its page descriptors take 1/64 of its size from the kernel's memory.
 * Beyond 20 times the kernel's memory, the kernel therefore gets some of the new blocks. Linux before 5.15 has no such limit.
 */
bool memory_set_policy(void) {
    bool limited = sysfs_write("2000", PARAMETERS "auto_movable_ratio") && sysfs_write("auto-movable", PARAMETERS "online_policy");
    sysfs_write("0", PARAMETERS "auto_movable_numa_aware"); /* Only node 0 has boot RAM. */
    return sysfs_write(limited ? "online" : "online_movable", BLOCKS "auto_online_blocks");
}

static bool bring_online(uint64_t block) {
    if (strcmp(sysfs_read(BLOCKS "memory%" PRIu64 "/state", block), "offline") == 0) {
        bool limited = strcmp(sysfs_read(PARAMETERS "online_policy"), "auto-movable") == 0;
        sysfs_write(limited ? "online" : "online_movable", BLOCKS "memory%" PRIu64 "/state", block);
    }
    return strcmp(sysfs_read(BLOCKS "memory%" PRIu64 "/state", block), "online") == 0;
}

/* Whether the driver has added at least that many bytes, and all of its blocks are online. */
static bool is_online(uint64_t least_bytes, uint64_t block_bytes) {
    char line[LINE_BYTES];
    uint64_t bytes = 0;
    bool all = true;
    FILE *in = fopen("/proc/iomem", "re");
    if (in == NULL) {
        job_exit(errno, "cannot read /proc/iomem in the guest: %m");
    }
    while (fgets(line, sizeof line, in) != NULL) {
        uint64_t first;
        uint64_t last;
        if (strstr(line, "(virtio_mem)") != NULL && sscanf(line, "%" SCNx64 "-%" SCNx64, &first, &last) == 2) {
            bytes += last + 1 - first;
            for (uint64_t block = first / block_bytes; block <= last / block_bytes; block++) {
                all = bring_online(block) && all;
            }
        }
    }
    fclose(in);
    return all && bytes >= least_bytes;
}

void memory_await(const struct frame *frame) {
    uint64_t block_bytes = strtoull(sysfs_read(BLOCKS "block_size_bytes"), NULL, 16);
    if (block_bytes == 0) {
        job_exit(ENODEV, "the guest's kernel cannot add memory. Use a kernel with CONFIG_MEMORY_HOTPLUG and CONFIG_VIRTIO_MEM");
    }
    while (!is_online(number_field(frame, T_SIZE, 0), block_bytes)) {
        mmio_rescan();
        if (!job_wait("/memory/")) {
            job_exit(ETIMEDOUT, "the guest did not bring all added memory online in time. See 'dmesg' in the guest");
        }
    }
}
