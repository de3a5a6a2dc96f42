/* Keeps configuration files from the host in memory, and mounts each of them at its path. */
#ifndef STARDUST_FILES_H
#define STARDUST_FILES_H

#include "agent.h"

/* Writes a part of a file, a directory or a symbolic link into a slot. */
void files_put(const struct frame *frame);
/* Mounts a slot at a path, once. Without a path, only reports whether the slot is mounted. */
void files_mount(const struct frame *frame);

#endif
