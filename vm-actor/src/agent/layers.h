/* Mounts a layered disk: an overlay of erofs layers and one writable ext4 file system. See docs/internals/formats-layers.md. */
#ifndef STARDUST_LAYERS_H
#define STARDUST_LAYERS_H

#include <stdbool.h>

/* Returns the root disk if it is layered, otherwise NULL. */
const char *layers_disk(void);
/* Mounts the overlay at `target`. The options are for the ext4 file system. On failure, logs the reason and returns false. */
bool layers_mount(const char *target, unsigned long flags, const char *options);
/* Opens the root directory of the writable file system, which has no path in the guest. Returns -1 and sets errno on failure. */
int layers_open_writable(void);
/* Grows the writable file system to the end of the disk. Returns 0 or an errno. */
int layers_grow(void);
/* Makes the writable file system read-only, so that it is clean at power-off. Does nothing on other roots. */
void layers_end(void);

#endif
