/* Mounts the kernel's virtual file systems at boot, and unmounts the others at shutdown. */
#ifndef STARDUST_MOUNTS_H
#define STARDUST_MOUNTS_H

/* Mounts /dev, /proc and /sys. */
void mounts_begin(void);
/* Mounts an empty tmpfs at /run, as another init expects it. */
void mounts_run(void);
/* Mounts the other standard file systems. For PID 1, after the root is mounted. */
void mounts_of_system(void);
/* The same in a container, which has its /dev and /sys already. */
void mounts_of_container(void);
/* Mounts a tmpfs at /tmp for a read-only root, with a copy of the image's files. Volumes below it stay visible. */
void mounts_tmp_in_memory(void);
/* Syncs the disks and takes their file systems out of use. */
void mounts_end(void);

#endif
