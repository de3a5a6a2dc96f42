/* Persistent memory, as the rest of the agent sees it. docs/internals/formats-memory.md describes the device. */
#ifndef STARDUST_PERSISTENT_H
#define STARDUST_PERSISTENT_H

#define STARDUST_MEMORY_INTERNAL
#include "../library/stardust_memory.h"

#include <stdbool.h>

#define PERSISTENT_DEVICE "/dev/pmem0"
#define PERSISTENT_COMMAND "stardust-memory"

/* Whether the VM has persistent memory. */
bool persistent_is_wanted(void);

/*
 * Mounts the persistent memory and starts its service, unless that has been done. `as_init` is whether the caller stays PID 1.
 * Returns NULL on success. Otherwise returns cause and remedy.
 */
const char *persistent_begin(bool as_init);

/* For PID 1: lets the service send its last report, and waits until it has exited. */
void persistent_stop_service(void);

/* For PID 1: makes the file system read-only as soon as the killed processes have closed their files. */
void persistent_end(void);

/* Runs the stardust-memory command and returns its exit code. */
int persistent_command(int count, char **arguments);

#endif
