/* Applies the guest settings before the main command starts. */
#ifndef STARDUST_SETUP_H
#define STARDUST_SETUP_H

#include "agent.h"

/* Operation 11. */
void set_up(const struct frame *frame);

#endif
