/* Stores the main command's secrets as in-memory files that only its user can read. */
#ifndef STARDUST_SECRETS_H
#define STARDUST_SECRETS_H

#include "agent.h"
#include "users.h"

/* For tests: uses that directory as it is, instead of /run/secrets. */
void secrets_place(const char *folder);
/* Writes the frame's secrets for that user. Returns NULL on success. Otherwise returns the problem and sets errno. */
const char *secrets_write(const struct frame *frame, const struct user *user);

#endif
