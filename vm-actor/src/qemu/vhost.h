#ifndef STARDUST_VHOST_H
#define STARDUST_VHOST_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/socket.h>

/* Call these under QEMU's big lock, which QEMU also holds from each vhost-user request until its reply. */

/* Takes QEMU's mapping of the RAM's file, in which the virtio-mem regions follow the boot RAM. */
void vhost_set_ram(const char *ram, size_t boot_bytes, size_t ram_bytes);

/* Withholds the regions from the backends that start from now on. */
void vhost_close_regions(void);

/* Gives the backends the regions that were withheld, and waits until they have mapped them. */
void vhost_open_regions(void);

/* Like sendmsg(2), but corrects a message that gives guest memory to a vhost-user backend. */
ssize_t vhost_send(int socket, const struct msghdr *message, int flags);

#endif
