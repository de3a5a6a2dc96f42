/* Freezes and thaws the guest's file systems, so that a snapshot of its disks is consistent. */
#ifndef STARDUST_FILESYSTEMS_H
#define STARDUST_FILESYSTEMS_H

#include <stdbool.h>

/*
 * Freezes all disk file systems for at most `limit_s` seconds. Returns NULL on success. Otherwise returns the one that failed,
 * sets errno and leaves none frozen.
 */
const char *filesystems_freeze(unsigned int limit_s);
/* Thaws the file systems. Returns false if they were not frozen. */
bool filesystems_thaw(void);

#endif
