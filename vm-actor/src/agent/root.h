/* Mounts the root file system named on the kernel command line and switches to it. */
#ifndef STARDUST_ROOT_H
#define STARDUST_ROOT_H

#include <stdbool.h>

/* Waits for the root device and mounts it. On failure, logs the reason and returns false. */
bool root_mount(void);
/* Switches this process to the new root, together with /dev, /proc and /sys. */
bool root_switch(void);
/* After the switch: grows the root file system in a child process, if that was deferred. */
void root_grow_late(void);
/* Deletes the files of the initramfs, except for its modules, without crossing into other file systems. */
void root_free(int folder);

#endif
