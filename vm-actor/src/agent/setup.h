/* Applies the guest settings before the main command starts. */
#ifndef STARDUST_SETUP_H
#define STARDUST_SETUP_H

#include "agent.h"

/* Handles operation 11, which applies the guest settings. */
void set_up(const struct frame *frame);

#endif
