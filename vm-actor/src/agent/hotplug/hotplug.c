#define _GNU_SOURCE
#include "hotplug.h"

#include "../cmdline.h"
#include "../modules.h"
#include "../volumes.h"
#include "mmio.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    OP_SET_ONLINE_CPUS = 20,
    OP_LOAD_DRIVER,
    OP_AWAIT_MEMORY,
    OP_AWAIT_DISK,
    OP_GROW_DISK,
    OP_RELEASE_DISK,
    OP_RELEASE_FOLDER,
    OP_AWAIT_INTERFACE,
    OP_CONFIGURE_INTERFACE,
    OP_RELEASE_INTERFACE,
};

enum { PATH_BYTES = 128, TEXT_BYTES = 400 };

static bool allowed;

void hotplug_allow(void) {
    allowed = true;
}

static bool is_loaded(const char *driver) {
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "/sys/%s/%s", strncmp(driver, "virtio", 6) == 0 ? "bus/virtio/drivers" : "fs", driver);
    return access(path, F_OK) == 0;
}

static const char *load(const char *driver) {
    static char problem[TEXT_BYTES];
    if (is_loaded(driver)) {
        return NULL;
    }
    mmio_forget_unused();
    int error = modules_for_hotplug(driver);
    if (!is_loaded(driver)) {
        modules_of_image(driver, NULL, NULL);
    }
    if (is_loaded(driver)) {
        return NULL;
    }
    if (error != 0) {
        snprintf(problem, sizeof problem, "the guest cannot load the driver %s: %s. See 'dmesg' in the guest", driver, strerror(error));
    } else {
        snprintf(problem, sizeof problem, "the guest's kernel lacks the driver %s. %s", driver,
                 cmdline_word("stardust.root") == NULL
                     ? "Install modprobe and the kernel's modules in the guest, and try again"
                     : "Import a kernel that has it ('stardust kernel import', with --modules for your own), and re-create the VM");
    }
    return problem;
}

const char *hotplug_load(const char *driver) {
    if (!allowed) {
        return NULL;
    }
    const char *problem = load(driver);
    mmio_rescan();
    errno = ENODEV;
    return problem;
}

static void load_driver(const struct frame *frame) {
    const char *driver = job_text(frame, T_NAME);
    bool memory = strcmp(driver, "virtio_mem") == 0;
    if (memory && !memory_set_policy()) {
        job_exit(errno, "the guest's kernel cannot add memory: %m. Use a kernel with CONFIG_MEMORY_HOTPLUG and CONFIG_VIRTIO_MEM");
    }
    const char *problem = hotplug_load(driver);
    if (problem != NULL) {
        job_exit(ENODEV, "%s", problem);
    }
    if (memory) {
        memory_await(frame); /* If udev has loaded the driver, that driver waits for its first blocks to go online. */
    }
}

static void forget_mount(const struct frame *frame) {
    char *name = text_field(frame, T_NAME);
    if (name != NULL) {
        volume_forget(name);
    }
    free(name);
}

bool hotplug_call(const struct frame *frame) {
    switch (allowed ? number_field(frame, T_OPERATION, 0) : 0) {
    case OP_SET_ONLINE_CPUS:
        cpus_set_online(frame);
        break;
    case OP_LOAD_DRIVER:
        job_start(frame, load_driver, NULL);
        break;
    case OP_AWAIT_MEMORY:
        job_start(frame, memory_await, NULL);
        break;
    case OP_AWAIT_DISK:
        job_start(frame, disk_await, NULL);
        break;
    case OP_GROW_DISK:
        job_start(frame, disk_grow, NULL);
        break;
    case OP_RELEASE_DISK:
        job_start(frame, disk_release, forget_mount);
        break;
    case OP_RELEASE_FOLDER:
        job_start(frame, folder_release, forget_mount);
        break;
    case OP_AWAIT_INTERFACE:
        job_start(frame, interface_await, NULL);
        break;
    case OP_CONFIGURE_INTERFACE:
        interface_configure(frame);
        break;
    case OP_RELEASE_INTERFACE:
        interface_release(frame);
        break;
    default:
        return false;
    }
    return true;
}
