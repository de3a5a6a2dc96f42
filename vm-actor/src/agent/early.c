#define _GNU_SOURCE
#include "early.h"

#include "cmdline.h"
#include "deferred.h"
#include "host.h"
#include "identity.h"
#include "modules.h"
#include "poll.h"
#include "sysfs.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/pci_regs.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <unistd.h>

#define VIRTIO "/sys/bus/virtio"

enum { BLOCK_DEVICE = 2, SCSI_HOST = 8, PMEM_DEVICE = 27, NAME_BYTES = 64 };

static enum early_state state;

/* The virtio device of the first disk that has no driver yet, or -1. */
static int first_deferred = -1;

enum early_state early_state(void) {
    return state;
}

/* Returns 0 past the last device. The kernel numbers the devices in the order of their slots. */
static unsigned long device_type(int number) {
    return strtoul(sysfs_read(VIRTIO "/devices/virtio%d/device", number), NULL, 16);
}

static bool is_storage(unsigned long type) {
    return type == BLOCK_DEVICE || type == SCSI_HOST || type == PMEM_DEVICE;
}

static void attach(int number) {
    char name[NAME_BYTES];
    snprintf(name, sizeof name, "virtio%d", number);
    if (!sysfs_write(name, VIRTIO "/drivers_probe")) {
        dprintf(2, "stardust-agent: cannot attach the driver of %s: %m\n", name);
    }
}

/* Attaches at most that many disks, and defers the others. */
static void attach_drivers(bool storage, int disks) {
    unsigned long type;
    for (int number = 0; (type = device_type(number)) != 0; number++) {
        if (is_storage(type) != storage) {
            continue;
        }
        if (type != BLOCK_DEVICE || disks-- > 0) {
            attach(number);
        } else if (first_deferred < 0) {
            first_deferred = number;
        }
    }
}

void early_attach_volumes(void) {
    unsigned long type;
    for (int number = first_deferred; number >= 0 && (type = device_type(number)) != 0; number++) {
        if (type == BLOCK_DEVICE) {
            attach(number);
        }
    }
    first_deferred = -1;
}

/* A driver that is built into the kernel has read its disks already. */
static bool has_attached_storage(void) {
    char driver[NAME_BYTES];
    unsigned long type;
    for (int number = 0; (type = device_type(number)) != 0; number++) {
        snprintf(driver, sizeof driver, VIRTIO "/devices/virtio%d/driver", number);
        if (is_storage(type) && access(driver, F_OK) == 0) {
            return true;
        }
    }
    return false;
}

/* Every module that is loaded now is shared by all VMs that resume from this boot. */
static void load_drivers(void) {
    modules_for_buses();
    sysfs_write("0", VIRTIO "/drivers_autoprobe");
    modules_for_boot();
    if (cmdline_word("stardust.dax") != NULL) {
        modules_for("window");
    }
    modules_for_filesystem("ext4");
    modules_for_filesystem("erofs");
    modules_for_filesystem("overlay");
    modules_for("nfs");
    if (!deferred_is_lazy()) {
        modules_for("later");
    }
    modules_await();
    sysfs_write("1", VIRTIO "/drivers_autoprobe");
    attach_drivers(false, 0);
}

static void port_changed(void *context, short events) {
    (void)events;
    struct signalfd_siginfo info;
    while (read(*(int *)context, &info, sizeof info) == sizeof info) {
        host_look();
    }
}

/* Restores the signal mask, because the image's init inherits it. */
static void serve_until_continued(void) {
    sigset_t wanted, before;
    sigemptyset(&wanted);
    sigaddset(&wanted, SIGIO);
    sigprocmask(SIG_BLOCK, &wanted, &before);
    int signals = signalfd(-1, &wanted, SFD_CLOEXEC | SFD_NONBLOCK);
    watch(signals, POLLIN, port_changed, &signals);
    host_at_devices();
    while (state != EARLY_OVER) {
        host_step();
    }
    host_suspend();
    unwatch(signals);
    close(signals);
    sigprocmask(SIG_SETMASK, &before, NULL);
}

/* Returns -1 unless the VM has a DAX window on the PCI bus. */
static int open_window_config(void) {
    char path[NAME_BYTES];
    unsigned long type;
    for (int number = 0; (type = device_type(number)) != 0; number++) {
        if (type == PMEM_DEVICE) {
            snprintf(path, sizeof path, VIRTIO "/devices/virtio%d/../config", number);
            return open(path, O_RDWR | O_CLOEXEC);
        }
    }
    return -1;
}

/* QEMU does not save the window's device, so a resumed guest must give it its addresses again. */
static void serve_keeping_window(void) {
    uint8_t header[PCI_STD_HEADER_SIZEOF];
    int config = open_window_config();
    bool known = config >= 0 && pread(config, header, sizeof header, 0) == sizeof header;
    serve_until_continued();
    if (known && (pwrite(config, header + PCI_BASE_ADDRESS_0, PCI_CARDBUS_CIS - PCI_BASE_ADDRESS_0, PCI_BASE_ADDRESS_0) < 0
                  || pwrite(config, header + PCI_COMMAND, PCI_STATUS - PCI_COMMAND, PCI_COMMAND) < 0)) {
        dprintf(2, "stardust-agent: cannot configure the device of the DAX window: %m\n");
    }
    close(config);
}

void early_wait(void) {
    load_drivers();
    state = has_attached_storage() ? EARLY_WAITS : EARLY_WAITS_BEFORE_DISKS;
    serve_keeping_window();
    const char *disks = cmdline_word("stardust.disks");
    attach_drivers(true, disks == NULL ? INT_MAX : atoi(disks));
}

void early_continue(const struct frame *frame) {
    char *options = text_field(frame, T_TEXT);
    if (state == EARLY_OVER || options == NULL) {
        fail(frame->stream, EINVAL, "the guest does not wait for options, or the request has none");
    } else if (!identity_reseed(frame)) {
        fail(frame->stream, errno, "cannot reseed the random number generator");
    } else {
        cmdline_give(options);
        cmdline_read(-1);
        state = EARLY_OVER;
        send_frame(F_DONE, frame->stream, NULL, 0);
        connection_write();
    }
    free(options);
}
