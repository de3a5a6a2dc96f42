/* The files that programs expect in any root, and that an image built FROM scratch lacks. */
#ifndef STARDUST_SKELETON_H
#define STARDUST_SKELETON_H

/* Creates /etc, /etc/mtab and /tmp below `root`. Changes nothing that exists, and nothing on a read-only disk. */
void skeleton_create(const char *root);

#endif
