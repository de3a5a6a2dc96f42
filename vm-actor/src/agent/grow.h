/* Grows a file system to fill its disk. */
#ifndef STARDUST_GROW_H
#define STARDUST_GROW_H

/* Grows a mounted ext4 file system to fill its disk. A failure is logged and leaves it unchanged. */
void grow(const char *disk, const char *folder);

#endif
