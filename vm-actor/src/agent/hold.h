/*
 * Suspends the guest's processes while the VM is saved, so that none runs in a clone before the clone has its own random seed
 * and host name.
 */
#ifndef STARDUST_HOLD_H
#define STARDUST_HOLD_H

#include <stdbool.h>
#include <sys/types.h>

/* How a guest that resumes from saved memory relates to the saved one: the same run, a restore or a clone. */
enum life { LIFE_SAME, LIFE_RESTORED, LIFE_COPY };

/* Enables holds. Only an agent that runs in a real guest may suspend processes. */
void hold_allow(void);

/* Suspends all processes until they are released or a timeout expires. Returns false and sets errno on failure. */
bool hold_begin(void);

/* Records that the guest was restored or cloned during the hold. */
void hold_became(enum life life);

/* Resumes the processes. After a restore or in a clone, the image's hook runs first. */
void hold_release(void);

/* Handles a child's exit. Returns whether that child was suspending the processes. */
bool hold_ended(pid_t pid);

#endif
