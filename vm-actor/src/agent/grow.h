/* Grows a file system to fill its disk. */
#ifndef STARDUST_GROW_H
#define STARDUST_GROW_H

#include <stdint.h>

/* Grows a mounted ext4 file system to fill its disk. Returns 0 or an errno: ENOTEMPTY if other data follows it. */
int grow(const char *disk, const char *folder);
/* For a child process: makes a read-only mount, as of --read-only, writable for this process alone. */
void grow_allow(const char *folder);
/* Like grow(), but leaves the end of the disk free. Data after the file system is an earlier tail, and is overwritten. */
int grow_leaving(const char *disk, const char *folder, uint64_t tail_bytes);

#endif
