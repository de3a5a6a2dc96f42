/* Finds the DAX window: a read-only virtio-pmem device that shows the layers at the same offsets as the root disk. */
#ifndef STARDUST_WINDOW_H
#define STARDUST_WINDOW_H

#include <stdbool.h>
#include <stddef.h>

/* Loads the drivers and returns the device's path. Returns false if the VM has no window, or the kernel cannot map it. */
bool window_find(char *path, size_t length);
/* Returns the name of the block device, such as "pmem0", or NULL. It changes nothing. */
const char *window_name(void);
/*
 * Powers off or resets a QEMU machine that has a window, and returns on any other. Linux would first flush the window, which
 * hangs after a restore, because QEMU does not save the device's queue.
 */
void window_power_off(bool again);

#endif
