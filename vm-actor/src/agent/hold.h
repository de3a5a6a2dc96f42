/*
 * Suspends the guest's processes while the VM is saved, so that none runs in a clone before the clone has its own random seed
 * and host name.
 */
#ifndef STARDUST_HOLD_H
#define STARDUST_HOLD_H

#include <stdbool.h>
#include <sys/types.h>

/* What a machine is that goes on from saved memory. */
enum life { LIFE_SAME, LIFE_RESTORED, LIFE_COPY };

/* Only an agent that serves a machine may hold its programs. */
void hold_allow(void);

/* Has all programs wait; false with errno. They go on by themselves if nobody releases them. */
bool hold_begin(void);

/* Notes what the machine has become while they waited. */
void hold_became(enum life life);

/* Lets them go on, after the image's hook if the machine is not the same any more. */
void hold_release(void);

/* Whether that child, which has ended, was the one that held them. */
bool hold_ended(pid_t pid);

#endif
