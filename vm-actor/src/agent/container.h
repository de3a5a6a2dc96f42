/* Runs the agent as the init of a container. The host's side is the shim, in src/container. */
#ifndef STARDUST_CONTAINER_H
#define STARDUST_CONTAINER_H

#include <stdbool.h>

/* The inherited descriptors: the socket that the host connects to, and a connection to the shim. */
enum { CONTAINER_LISTENER = 3, CONTAINER_SETUP = 4 };

/* Whether the kernel, and with it the clock, the caches and most of /proc, belongs to the host. */
bool in_container(void);
/* Switches to the image's root, and waits until the shim has created the network interfaces. */
bool container_begin(const char *options);
/* Mounts a volume or host directory that the shim has prepared. Returns false and sets errno on failure. */
bool container_mount(const char *name, const char *path);

#endif
