/* Mounts volumes and host directories in the guest. */
#ifndef STARDUST_VOLUMES_H
#define STARDUST_VOLUMES_H

#include "agent.h"

/* Operation 10. */
void volume_mount(const struct frame *frame);

#endif
