#define _GNU_SOURCE
#include "window.h"

#include "cmdline.h"
#include "modules.h"
#include "persistent/persistent.h"
#include "sysfs.h"

#include <fcntl.h>
#include <glob.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/io.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <unistd.h>

#define BUS "/sys/bus/virtio/drivers/virtio_pmem/virtio*/ndbus*"
#define DEVICE BUS "/region*/namespace*/block/pmem*"

enum { PATH_BYTES = 256 };
/* Offsets in the ACPI table FADT, and the bit that enters sleep type 0, which is "off" in QEMU. */
enum { OEM_ID = 10, CONTROL_PORT = 64, RESET_PORT = 120, RESET_VALUE = 128, SLEEP_ENABLE = 1 << 13 };

static bool find(const char *pattern, char *path) {
    glob_t found = {0};
    bool any = glob(pattern, 0, NULL, &found) == 0;
    if (any) {
        snprintf(path, PATH_BYTES, "%s", found.gl_pathv[0]);
    }
    globfree(&found);
    return any;
}

/* The host drops writes. With this flag, a program gets an error instead. */
static bool make_read_only(const char *device) {
    int fd = open(device, O_RDONLY | O_CLOEXEC);
    bool done = ioctl(fd, BLKROSET, &(int){1}) == 0;
    close(fd);
    return done;
}

const char *window_name(void) {
    static char found[PATH_BYTES];
    return found[0] != 0 || find(DEVICE, found) ? basename(found) : NULL;
}

bool window_find(char *path, size_t length) {
    char found[PATH_BYTES];
    if (cmdline_word("stardust.dax") == NULL) {
        return false;
    }
    if (persistent_is_wanted()) {
        modules_for("persistent"); /* Persistent memory must become pmem0. */
    }
    modules_for("window");
    if (!find(BUS, found)) {
        return false;
    }
    sysfs_read("%s/wait_probe", found);
    if (!find(DEVICE, found) || strcmp(sysfs_read("%s/queue/dax", found), "1") != 0) {
        return false;
    }
    /* QEMU does not save the device's queue, so a flush request would hang after a restore. */
    sysfs_write("write through", "%s/queue/write_cache", found);
    snprintf(path, length, "/dev%s", strrchr(found, '/'));
    return make_read_only(path);
}

void window_power_off(bool again) {
    uint8_t fadt[RESET_VALUE + 1] = {0};
    int fd = window_name() == NULL ? -1 : open("/sys/firmware/acpi/tables/FACP", O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    bool qemu = read(fd, fadt, sizeof fadt) == sizeof fadt && memcmp(fadt + OEM_ID, "BOCHS", 5) == 0;
    close(fd);
    uint16_t port;
    memcpy(&port, fadt + (again ? RESET_PORT : CONTROL_PORT), sizeof port);
    if (!qemu || ioperm(port, 2, 1) < 0) {
        return;
    }
    if (again) {
        outb(fadt[RESET_VALUE], port);
    } else {
        outw(SLEEP_ENABLE, port);
    }
    sleep(1); /* QEMU stops the CPU a moment later. */
}
