/* Lists directories for SFTP. */
#ifndef STARDUST_SSH_LISTING_H
#define STARDUST_SSH_LISTING_H

#include <dirent.h>
#include <stddef.h>

/* Reads the next entries. Returns their number, which is 0 at the end, or -1 and sets errno. */
int listing_read(DIR *directory);
/* Adds the number and the entries that were read last to the response. */
void listing_put(void);

#endif
