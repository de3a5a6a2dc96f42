/* Keeps configuration files from the host in memory, and mounts each of them at its path. */
#ifndef STARDUST_FILES_H
#define STARDUST_FILES_H

#include "agent.h"

/* Writes a part of a file, a directory or a symbolic link into a slot. */
void files_put(const struct frame *frame);
/*
 * Mounts a slot at a path, once, or its copy in a volume. Without a path, reports whether the slot is mounted, and on request
 * makes all slots read-only.
 */
void files_mount(const struct frame *frame);

#endif
