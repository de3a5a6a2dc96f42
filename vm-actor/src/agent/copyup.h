/* Fills a new tmpfs with the files that it covers. */
#ifndef STARDUST_COPYUP_H
#define STARDUST_COPYUP_H

#include <stdbool.h>

/* Copies the contents of one open directory into another, with owners, modes and times. Other filesystems that are mounted
 * below it are skipped. Returns false with errno. */
bool copy_up(int from, int to);

#endif
