/* Keeps a writable file in a volume, and applies later versions of its source unless the guest has changed the file. */
#ifndef STARDUST_KEPT_H
#define STARDUST_KEPT_H

#include <stdbool.h>

/* Updates the file in the volume that is mounted at `volume`, and mounts it at `path`. Runs in a job, and exits on failure. */
void kept_mount(const char *source, const char *volume, const char *path, bool read_only);

#endif
