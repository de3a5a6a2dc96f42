/* Mounts the kernel's virtual file systems at boot, and unmounts the others at shutdown. */
#ifndef STARDUST_MOUNTS_H
#define STARDUST_MOUNTS_H

/* /dev, /proc and /sys, the least that anything needs. */
void mounts_begin(void);
/* What a system has besides, for the first process of a root that is there. */
void mounts_of_system(void);
/* Mounts a tmpfs at /tmp for a read-only root, with a copy of the image's files. Volumes below it stay visible. */
void mounts_tmp_in_memory(void);
/* Writes all to the disks, and takes them out of use. */
void mounts_end(void);

#endif
