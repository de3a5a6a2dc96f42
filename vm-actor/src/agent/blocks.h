/* Finds block devices and identifies their content. */
#ifndef STARDUST_BLOCKS_H
#define STARDUST_BLOCKS_H

#include <stdbool.h>
#include <stddef.h>

/* Resolves a path, UUID=, LABEL= or PARTUUID= to a device. Returns false if the device does not exist yet. */
bool block_find(const char *which, char *path, size_t length);
/* Like block_find(), for the disk with that serial number, which must not be empty. */
bool block_with_serial(const char *serial, char *path, size_t length);
/* Returns the device's file system type as for mount(2), or NULL if it is unknown. */
const char *block_type(const char *path);

#endif
