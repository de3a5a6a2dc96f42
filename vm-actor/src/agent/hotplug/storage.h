/* A disk or a host directory, and its mounts. These functions run in a job. */
#ifndef STARDUST_HOTPLUG_STORAGE_H
#define STARDUST_HOTPLUG_STORAGE_H

#include <stdbool.h>
#include <sys/types.h>

enum { MAX_DEVICE_NUMBERS = 512 };

/* A line of /proc/PID/mountinfo. */
struct mount {
    unsigned int id;
    unsigned int parent;
    dev_t device;
    bool propagated; /* whether it receives the unmounts of other mount namespaces */
    char *root, *point, *options, *type, *source, *filesystem_options;
    struct mount *next; /* the preceding line, so inner mounts come first */
    char line[];
};

struct storage {
    const char *disk; /* the path in /dev, or NULL */
    const char *tag;  /* the virtio-fs tag, or NULL */
    dev_t numbers[MAX_DEVICE_NUMBERS]; /* of the disk, its partitions and its file systems, in this order */
    int count;
};

/* Reads the mounts that a process sees. `process` is a directory name in /proc. */
struct mount *mountinfo_read(const char *process);
void mountinfo_free(struct mount *mounts);

/* Collects the device numbers, given `disk` or `tag`. */
void storage_identify(struct storage *storage, const struct mount *mounts);
bool storage_has_number(const struct storage *storage, dev_t number);
bool storage_has_mount(const struct storage *storage, const struct mount *mount);
/* Returns why the storage cannot be removed after these mounts of it are unmounted, or NULL. */
const char *storage_holder(const struct storage *storage, const struct mount *mounts);

#endif
