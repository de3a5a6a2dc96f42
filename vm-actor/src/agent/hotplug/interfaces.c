/* Configures and releases network interfaces, which the host names by MAC address. */
#define _GNU_SOURCE
#include "hotplug.h"

#include "../netlink.h"
#include "../network.h"
#include "mmio.h"

#include <errno.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

static int interface_of(const struct frame *frame) {
    struct field mac;
    return find_field(frame, T_BYTES, &mac) && mac.length == HARDWARE_ADDRESS_BYTES ? network_find(mac.bytes) : 0;
}

void interface_await(const struct frame *frame) {
    const char *problem = hotplug_load("virtio_net");
    if (problem != NULL) {
        job_exit(ENODEV, "%s", problem);
    }
    while (interface_of(frame) == 0) {
        mmio_rescan();
        if (!job_wait("/net/")) {
            job_exit(ETIMEDOUT, "the network interface did not appear in the guest. See 'dmesg' there: its kernel needs ACPI hotplug");
        }
    }
}

static void await_lease(const struct frame *frame) {
    struct ifreq request = {.ifr_ifindex = interface_of(frame)};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    while (ioctl(fd, SIOCGIFNAME, &request) < 0 || ioctl(fd, SIOCGIFADDR, &request) < 0) {
        if (!job_wait(NULL)) {
            job_exit(ETIMEDOUT, "no DHCP server has responded on %s. The guest keeps trying: check the network's server", request.ifr_name);
        }
    }
}

void interface_configure(const struct frame *frame) {
    char *text = text_field(frame, T_TEXT);
    const char *problem = network_configure(interface_of(frame), text == NULL ? "" : text);
    if (problem != NULL) {
        fail(frame->stream, errno, "%s", problem);
    } else if (text != NULL && strcmp(text, "dhcp") == 0) {
        job_start(frame, await_lease, NULL);
    } else {
        send_frame(F_DONE, frame->stream, NULL, 0);
    }
    free(text);
}

static void unbind(const struct frame *frame) {
    char name[IFNAMSIZ];
    if (if_indextoname((unsigned int)interface_of(frame), name) != NULL) {
        mmio_release("net", name);
    }
}

void interface_release(const struct frame *frame) {
    int interface = interface_of(frame);
    if (interface != 0 && !network_release(interface)) {
        fail(frame->stream, errno, "the guest cannot take the network interface down");
    } else {
        job_start(frame, unbind, NULL);
    }
}
