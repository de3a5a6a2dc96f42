/* Fills a new volume with the files that the image has at its mount point. */
#ifndef STARDUST_POPULATE_H
#define STARDUST_POPULATE_H

#include <stdbool.h>

/*
 * Copies the open directory `covered` into the volume at `path` if that is empty, or finishes a copy that a crash has
 * interrupted. Returns false with errno.
 */
bool populate(int covered, const char *path, bool empty);
/* Whether a copy into the volume at `path` is in progress, or was interrupted. */
bool populate_is_unfinished(const char *path);

#endif
