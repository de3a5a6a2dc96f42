#define _GNU_SOURCE
#include "mmio.h"

#include "../sysfs.h"
#include "job.h"

#include <errno.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DRIVER "/sys/bus/platform/drivers/virtio-mmio/"
#define DEVICES "/sys/bus/platform/devices/"
#define SLOT_NAME "LNRO0005:"

/* As in MachineDevices.java. */
static const uint64_t first_address = 0xd0000000;
enum { SLOT_BYTES = 0x1000 };

enum { LINE_BYTES = 256 };

static bool has(const char *slot, const char *entry) {
    char pattern[PATH_MAX];
    glob_t found = {0};
    snprintf(pattern, sizeof pattern, DEVICES "%s/%s", slot, entry);
    bool any = glob(pattern, 0, NULL, &found) == 0;
    globfree(&found);
    return any;
}

static void each_slot_without(const char *entry, const char *action) {
    glob_t found = {0};
    if (access(DRIVER, F_OK) == 0) {
        glob(DEVICES SLOT_NAME "*", 0, NULL, &found);
    }
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *slot = basename(found.gl_pathv[i]);
        if (!has(slot, entry)) {
            sysfs_write(slot, DRIVER "%s", action); /* Fails for an empty slot. */
        }
    }
    globfree(&found);
}

void mmio_rescan(void) {
    each_slot_without("driver", "bind");
}

void mmio_forget_unused(void) {
    each_slot_without("virtio*/driver", "unbind");
}

static void unbind(const char *slot) {
    if (!sysfs_write(slot, DRIVER "unbind") && errno != ENODEV) {
        job_exit(errno, "the guest cannot unbind the driver of %s: %m. See 'dmesg' in the guest", slot);
    }
}

void mmio_release(const char *class, const char *name) {
    char link[PATH_MAX];
    char target[PATH_MAX] = "";
    snprintf(link, sizeof link, "/sys/class/%s/%s", class, name);
    char *slot = readlink(link, target, sizeof target - 1) < 0 ? NULL : strstr(target, SLOT_NAME);
    if (slot != NULL) {
        unbind(strsep(&slot, "/"));
    }
}

void mmio_release_slot(uint64_t slot) {
    char line[LINE_BYTES];
    char name[LINE_BYTES];
    uint64_t address;
    FILE *in = fopen("/proc/iomem", "re");
    while (in != NULL && fgets(line, sizeof line, in) != NULL) {
        if (sscanf(line, "%" SCNx64 "-%*x : %255s", &address, name) == 2 && address == first_address + slot * SLOT_BYTES
            && strstr(name, SLOT_NAME) != NULL) {
            unbind(name);
            return;
        }
    }
}
