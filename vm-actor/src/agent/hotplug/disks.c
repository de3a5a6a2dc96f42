/* Waits for new disks, and grows the file systems of disks that have grown. */
#define _GNU_SOURCE
#include "hotplug.h"

#include "../blocks.h"
#include "../disklinks.h"
#include "../grow.h"
#include "../layers.h"
#include "../sysfs.h"
#include "mmio.h"
#include "storage.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { SECTOR_BYTES = 512 };

static char disk[PATH_MAX];

void disk_await(const struct frame *frame) {
    const char *serial = job_text(frame, T_NAME);
    int fd;
    /* sysfs lists a disk shortly before it can be opened. */
    while (!block_with_serial(serial, disk, sizeof disk) || (fd = open(disk, O_RDONLY | O_CLOEXEC)) < 0) {
        mmio_rescan();
        if (!job_wait("/block/")) {
            job_exit(ETIMEDOUT, "the disk %s did not appear in the guest. See 'dmesg' there: its kernel needs ACPI hotplug", serial);
        }
    }
    close(fd);
    disk_link(basename(disk)); /* The host reports the disk as attached before the event loop may have seen it. */
}

static void grow_mount(const struct mount *target) {
    if (strcmp(target->type, "ext4") != 0 && strcmp(target->type, "ext3") != 0) {
        job_exit(0, "only ext4 grows automatically: grow the %s file system at %s in the guest", target->type, target->point);
    }
    grow_allow(target->point);
    int error;
    do {
        error = grow(disk, target->point);
    } while (error == EBUSY && job_wait("/block/")); /* The boot may still be growing it. */
    if (error != 0) {
        job_exit(0, "the file system at %s was not grown: %s. Run 'resize2fs %s' in the guest", target->point,
                 error == ENOTEMPTY ? "growing would overwrite data that follows it on the disk" : strerror(error), disk);
    }
}

static void grow_layered(void) {
    int error;
    do {
        error = layers_grow();
    } while (error == EBUSY && job_wait("/block/"));
    if (error != 0) {
        job_exit(0, "the root file system was not grown: %s. Restart the VM to grow it", strerror(error));
    }
}

void disk_grow(const struct frame *frame) {
    disk_await(frame);
    while (strtoull(sysfs_read("/sys/class/block/%s/size", basename(disk)), NULL, 10) < number_field(frame, T_SIZE, 0) / SECTOR_BYTES) {
        if (!job_wait("/block/")) {
            job_exit(ETIMEDOUT, "the guest did not notice the new size of %s. Restart the VM to use it", disk);
        }
    }
    if (layers_disk() != NULL && strcmp(layers_disk(), disk) == 0) {
        grow_layered();
        return;
    }
    struct storage storage = {.disk = disk};
    storage_identify(&storage, NULL);
    if (storage.count > 1) {
        job_exit(0, "%s has partitions: grow one and its file system in the guest, for example with growpart and resize2fs", disk);
    }
    const struct mount *first = NULL;
    for (const struct mount *mount = mountinfo_read("self"); mount != NULL; mount = mount->next) {
        first = storage_has_mount(&storage, mount) ? mount : first;
    }
    if (first == NULL) {
        job_exit(0, "%s is not mounted in the guest, so no file system was grown", disk);
    }
    grow_mount(first);
}
