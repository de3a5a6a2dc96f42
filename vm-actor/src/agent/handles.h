/*
 * Keeps an overlay usable after a change of kernel. overlayfs stores file handles of the erofs layers in the writable file
 * system, and kernels differ in their format. The container shim uses this file too. See docs/internals/formats-layers.md.
 */
#ifndef STARDUST_HANDLES_H
#define STARDUST_HANDLES_H

#include <stdbool.h>

/*
 * Converts the handles in disk/upper and disk/work, below the working directory, to the format that this kernel uses for the
 * mounted layer `layer`. Call it before the overlay is mounted. An interrupted call can be repeated, on any kernel. Returns
 * false and sets errno on failure.
 */
bool handles_convert(const char *layer);

#endif
