/* Mounts the root file system named on the kernel command line and switches to it. */
#ifndef STARDUST_ROOT_H
#define STARDUST_ROOT_H

#include <stdbool.h>

/* Waits for its device and mounts it; false when that fails, which was told. */
bool root_mount(void);
/* Makes it the root of this process, with /dev, /proc and /sys. */
bool root_switch(void);
/* After the switch: has a child let it take all of its disk, if that was put off. */
void root_grow_late(void);
/* Deletes all there is in a filesystem in memory below that folder, and nothing of another filesystem. */
void root_free(int folder);

#endif
