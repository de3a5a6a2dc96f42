/* Grows a file system to fill its disk. */
#ifndef STARDUST_GROW_H
#define STARDUST_GROW_H

/* Lets the ext4 that is mounted there take all of its disk; what goes wrong is told, and leaves it as it was. */
void grow(const char *disk, const char *folder);

#endif
