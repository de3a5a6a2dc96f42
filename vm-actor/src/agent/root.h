/* Mounts the root file system named on the kernel command line and switches to it. */
#ifndef STARDUST_ROOT_H
#define STARDUST_ROOT_H

#include <stdbool.h>

/* Waits for the root device and mounts it. On failure, logs the reason and returns false. */
bool root_mount(void);
/* Switches this process to the new root, together with /dev, /proc and /sys. */
bool root_switch(void);
/* Grows the root file system to the size of its disk, if the kernel command line asks for that. */
void root_grow(const char *mount_point);
/* Deletes the files of the initramfs, except for its modules, without crossing into other file systems. */
void root_free(int folder);

#endif
