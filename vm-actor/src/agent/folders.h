/* Creates directories in the guest. */
#ifndef STARDUST_FOLDERS_H
#define STARDUST_FOLDERS_H

#include <stdbool.h>

/* Creates a directory and its missing parents. Returns false and sets errno on failure. */
bool folders_make(const char *path);

#endif
