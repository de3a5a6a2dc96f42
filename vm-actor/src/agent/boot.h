/* Starts the agent, either as PID 1 or as a background process beside the image's own init. */
#ifndef STARDUST_BOOT_H
#define STARDUST_BOOT_H

#include <stdbool.h>

/*
 * Boots the guest as PID 1. As /init of Stardust's initramfs, it mounts the root and switches to it, and starts the init
 * program that the command line names, if any. As `rdinit=/stardust-agent` with the image's own initrd, it starts that initrd's
 * /init. When another init takes over, an agent keeps running in the background. Returns true if this process stays PID 1 and
 * its root is mounted, and false on failure.
 */
bool boot(char **arguments, char **variables);
/* For a background agent: waits until PID 1 has switched to the real root, then switches too. `proc` is a descriptor of /proc. */
void boot_follow(int proc);

#endif
