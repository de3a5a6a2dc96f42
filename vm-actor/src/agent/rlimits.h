/* The resource limits that the host has set for the guest's commands. */
#ifndef STARDUST_RLIMITS_H
#define STARDUST_RLIMITS_H

#include <stdbool.h>

/* The kernel's default for fs.nr_open. */
enum { MOST_OPEN_FILES = 1 << 20 };

/* Takes "RESOURCE SOFT HARD", where -1 means unlimited. Returns false and sets errno on failure. */
bool rlimits_add(const char *text);
/* Applies them to this process. */
void rlimits_apply(void);

#endif
