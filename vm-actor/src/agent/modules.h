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
/* Loads the modules for the devices that are present. Returns whether there were any. */
bool modules_for_devices(void);
/* Subsets of the drivers, for modules_for_some(). */
enum drivers { DRIVERS_OF_DISKS, DRIVERS_NEEDED, DRIVERS_ALL };
bool modules_for_some(enum drivers which);
/* Loads the modules of the lines with exactly this pattern. */
void modules_for(const char *pattern);
void modules_for_filesystem(const char *type);
/* Loads the deferred modules. Their directory is passed as a descriptor, because its path may be gone by now. */
void modules_for_later(int folder);

#endif
