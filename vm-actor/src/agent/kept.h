/* Keeps a writable file in a volume, and applies later versions of its source unless the guest has changed the file. */
#ifndef STARDUST_KEPT_H
#define STARDUST_KEPT_H

#include <stdbool.h>
#include <stdint.h>

/*
 * Updates the file in the volume that is mounted at `volume`, and mounts it at `path`. A source that was submitted before the
 * last applied one is no edit, so it is ignored. Runs in a job, and exits on failure.
 */
void kept_mount(const char *source, uint64_t submitted_ms, const char *volume, const char *path, bool read_only);

#endif
