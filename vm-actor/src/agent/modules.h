/* Loads the kernel modules that ship with the agent, from /modules in the initramfs. */
#ifndef STARDUST_MODULES_H
#define STARDUST_MODULES_H

#include <stdbool.h>

/*
 * Reads /modules/table. Each line `PATTERN FILE...` lists the files to load, in order, for a device whose modalias matches. The
 * patterns `fs-TYPE` are for file systems, and `later` is for deferred modules. Without a table, all files are loaded
 * immediately in name order.
 */
void modules_read(void);
/* Loads the drivers that expose the virtio devices. */
void modules_for_buses(void);

/* Loads the drivers of the devices that are present. */
void modules_for_devices(void);

/* The same at boot, where stardust.delayed omits some drivers, and stardust.parallel waits only for those of disks. */
void modules_for_boot(void);

/* Waits for the drivers that are loading in parallel. */
void modules_await(void);
/* Loads the modules of the lines with exactly this pattern. */
void modules_for(const char *pattern);
void modules_for_filesystem(const char *type);
/* Loads the deferred modules, and deletes the files that hotplug cannot need. */
void modules_for_later(void);
/* Loads the modules of the line `hotplug-DRIVER`, at any time after the boot. Returns 0, or the errno of a failed load. */
int modules_for_hotplug(const char *driver);
/* Loads up to three modules with the image's modprobe, if it has one. Unused arguments are NULL. */
void modules_of_image(const char *first, const char *second, const char *third);

/* Returns a descriptor of /modules, which has no path after the switch to the root, or -1. */
int modules_directory(void);
/* Sets that descriptor in a process that has inherited it. */
void modules_use(int directory);
/* In a child: closes all descriptors but the standard three and that of /modules. */
void modules_close_others(void);

#endif
