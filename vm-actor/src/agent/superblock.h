/* Identifies the file system or partition table in a disk's first bytes, which are untrusted. */
#ifndef STARDUST_SUPERBLOCK_H
#define STARDUST_SUPERBLOCK_H

#include <stdbool.h>

enum { UUID_TEXT = 37, LABEL_TEXT = 257 };

struct superblock {
    const char *type; /* as for mount(2) */
    char uuid[UUID_TEXT]; /* "" when it has none */
    char label[LABEL_TEXT];
};

/* Returns false if the file system type is unknown. */
bool superblock_read(int fd, struct superblock *block);
/* Formats the PARTUUID of a partition on a GPT or MBR disk. Returns false if there is none. */
bool partition_uuid(int fd, unsigned long partition, unsigned long sector_bytes, char uuid[UUID_TEXT]);

#endif
