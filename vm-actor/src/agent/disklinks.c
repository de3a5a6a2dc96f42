#define _GNU_SOURCE
#include "disklinks.h"

#include "poll.h"
#include "sysfs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define BY_ID "/dev/disk/by-id"
#define PREFIX "virtio-"
#define TO_DEV "../../"

enum { EVENT_BYTES = 512, TARGET_BYTES = NAME_MAX + sizeof TO_DEV };

static int uevents = -1;

static bool points_to(int directory, const char *link, const char *device) {
    char target[TARGET_BYTES] = "";
    return readlinkat(directory, link, target, sizeof target - 1) > 0 && strncmp(target, TO_DEV, strlen(TO_DEV)) == 0
        && (device == NULL || strcmp(target + strlen(TO_DEV), device) == 0);
}

void disk_link(const char *device) {
    char link[PATH_MAX];
    char target[TARGET_BYTES];
    if (strncmp(device, "vd", 2) != 0) {
        return;
    }
    unsigned long partition = strtoul(sysfs_read("/sys/class/block/%s/partition", device), NULL, 10);
    const char *serial = sysfs_read("/sys/class/block/%s/%sserial", device, partition > 0 ? "../" : "");
    if (*serial == 0 || strchr(serial, '/') != NULL) {
        return;
    }
    if (partition > 0) {
        snprintf(link, sizeof link, BY_ID "/" PREFIX "%s-part%lu", serial, partition);
    } else {
        snprintf(link, sizeof link, BY_ID "/" PREFIX "%s", serial);
    }
    if (points_to(AT_FDCWD, link, device)) {
        return;
    }
    snprintf(target, sizeof target, TO_DEV "%s", device);
    mkdir("/dev/disk", 0755);
    mkdir(BY_ID, 0755);
    unlink(link);
    /* EEXIST: udev or a hotplug job has just created the same link. */
    if (symlink(target, link) < 0 && errno != EEXIST) {
        dprintf(2, "stardust-agent: cannot create %s: %s\n", link, strerror(errno));
    }
}

/* Removes the links to a device, or to all devices if it is NULL. The kernel gives a free name to the next disk. */
static void unlink_device(const char *device) {
    DIR *links = opendir(BY_ID);
    for (struct dirent *entry; links != NULL && (entry = readdir(links)) != NULL;) {
        if (strncmp(entry->d_name, PREFIX, strlen(PREFIX)) == 0 && points_to(dirfd(links), entry->d_name, device)) {
            unlinkat(dirfd(links), entry->d_name, 0);
        }
    }
    if (links != NULL) {
        closedir(links);
    }
}

static void link_all(void) {
    DIR *devices = opendir("/sys/class/block");
    for (struct dirent *entry; devices != NULL && (entry = readdir(devices)) != NULL;) {
        disk_link(entry->d_name);
    }
    if (devices != NULL) {
        closedir(devices);
    }
}

/* An event starts with ACTION@PATH, such as "add@/devices/pci0000:00/0000:00:05.0/virtio2/block/vdb". */
static void on_uevents(void *context, short events) {
    (void)context;
    (void)events;
    char event[EVENT_BYTES];
    ssize_t n;
    while ((n = recv(uevents, event, sizeof event - 1, MSG_DONTWAIT)) > 0 || (n < 0 && errno == ENOBUFS)) {
        if (n < 0) { /* Events were lost. The queued ones are older than the scan, so they are dropped too. */
            while (recv(uevents, event, sizeof event, MSG_DONTWAIT) > 0) {
            }
            unlink_device(NULL);
            link_all();
            continue;
        }
        event[n] = 0;
        if (strstr(event, "/block/") == NULL) {
            continue;
        }
        if (strncmp(event, "add@", 4) == 0) {
            disk_link(basename(event));
        } else if (strncmp(event, "remove@", 7) == 0) {
            unlink_device(basename(event));
        }
    }
}

void disk_links_begin(void) {
    uevents = sysfs_subscribe();
    if (uevents >= 0) {
        watch(uevents, POLLIN, on_uevents, NULL);
    }
    link_all();
}
