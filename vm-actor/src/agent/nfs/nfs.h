/* Shared volumes: a VM exports one with the kernel's NFS server, and other VMs mount it. */
#ifndef STARDUST_NFS_H
#define STARDUST_NFS_H

#include "../agent.h"

/* The server exports this directory. It holds the volume's mount point, and the lock of the clients that fill the volume. */
#define NFS_ROOT "/export"
#define NFS_VOLUME "/volume"
#define NFS_LOCK "/lock"

enum { NFS_PORT = 2049 };

/* Handles OP_MOUNT_SHARED. */
void nfs_mount(const struct frame *frame);
/* The main command of a file server. Returns its exit code. */
int nfs_serve(void);
/* Stores the clients that may reclaim their locks after a restart of the server. Needs rpc_pipefs at `pipes`. */
_Noreturn void nfs_track_clients(const char *pipes);

#endif
