/* Mounts volumes and host directories in the guest. */
#ifndef STARDUST_VOLUMES_H
#define STARDUST_VOLUMES_H

#include "agent.h"

/* Handles operation 10, which mounts a volume or a host directory. */
void volume_mount(const struct frame *frame);
/* Records that the volume with this serial number or tag has been unmounted. */
void volume_forget(const char *serial);

#endif
