/* Shuts the guest down when its main command has exited and no host is connected any more. */
#ifndef STARDUST_ABANDON_H
#define STARDUST_ABANDON_H

/* The host came or went, or the workload ended. */
void abandon_look(void);

#endif
