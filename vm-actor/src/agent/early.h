/* The wait for the host before any disk is read. A guest that is saved in this state can continue as any VM. */
#ifndef STARDUST_EARLY_H
#define STARDUST_EARLY_H

#include "agent.h"

/* Reported in the handshake. */
enum early_state { EARLY_OVER, EARLY_WAITS, EARLY_WAITS_BEFORE_DISKS };

enum early_state early_state(void);

/* Loads the drivers, serves the host until it sends the VM's options, and then attaches the disks. */
void early_wait(void);

/* Attaches the disks that stardust.disks= has left out. */
void early_attach_volumes(void);

/* Handles OP_BOOT. */
void early_continue(const struct frame *frame);

#endif
