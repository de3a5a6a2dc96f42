/* Gives a clone its own identity: machine id, SSH host keys, host name and random seed. */
#ifndef STARDUST_IDENTITY_H
#define STARDUST_IDENTITY_H

#include "agent.h"

/* Creates /etc/machine-id if it is missing or empty. For a system whose first process is the agent. */
void identity_first_machine_id(void);

/* At boot: replaces the machine id and SSH host keys on the root disk, unless they belong to the VM that `stardust.id=` names. */
void identity_claim_disk(bool init_runs);
/* Flushes the files that make up the identity. */
void identity_sync(void);

/* Serves the request for a new identity, in a guest that resumes saved memory. */
void identity_renew(const struct frame *frame);

/* Waits, for a limited time, until SSH host keys that are being generated exist. */
void identity_await_keys(void);

/* Reseeds the kernel's random number generator with the frame's bytes. Returns false and sets errno on failure. */
bool identity_reseed(const struct frame *frame);

#endif
