/* Mounts volumes and host directories in the guest. */
#ifndef STARDUST_VOLUMES_H
#define STARDUST_VOLUMES_H

#include "agent.h"

#include <sys/stat.h>

/* Handles operation 10, which mounts a volume or a host directory. */
void volume_mount(const struct frame *frame);
/* Records that the volume with this serial number or tag has been unmounted. */
void volume_forget(const char *serial);

/* Whether a path is a valid mount point: absolute, without empty, "." or ".." components, and not a system directory. */
bool volume_is_place(const char *path);
bool volume_is_empty(const char *path);
/* Gives an empty volume the owner and mode of the directory that it covers. */
void volume_give_owner(const char *path, const struct stat *covered);

#endif
