/*
 * Lets one VM at a time use a SQLite database in WAL mode on a shared volume. SQLite keeps the log's index in a shared mapping
 * of the file DATABASE-shm, and NFS does not keep mappings coherent between VMs. A seccomp filter passes that mmap() to the
 * guard process, which makes it fail unless this VM can claim the database. docs/internals/formats-agent.md has the details.
 */
#ifndef STARDUST_NFS_WAL_H
#define STARDUST_NFS_WAL_H

#include "../agent.h"

#include <limits.h>

/* SQLite maps the index in regions of this size, and always the first region first. */
enum { WAL_REGION_BYTES = 32 << 10 };

/* The guard's message to the agent. */
struct wal_refusal {
    enum { WAL_IN_USE, WAL_UNRECOVERED, WAL_LOG_NOT_SHARED } reason;
    uint64_t holder; /* the claim number of the VM that uses the database, or 0 */
    char database[PATH_MAX];
};

/* --- wal_guard.c --- */

/* Whether the VM has shared volumes, and the user has not turned the guard off. */
bool wal_guard_is_wanted(void);
/* Filters PID 1 and all its future descendants, if the guard is wanted. `proc` is a descriptor of /proc, or -1. */
void wal_guard_start(int proc);
/* Returns a socket that receives the guard's refusals, or -1 if no guard runs. */
int wal_guard_connect(void);

/* --- wal_claim.c: for the guard's processes, whose working directory is /proc --- */

/* Returns false unless the descriptor's path ends with the suffix. Otherwise stores the path without the suffix. */
bool wal_database_of(pid_t process, int fd, const char *suffix, char database[PATH_MAX]);
/*
 * Claims the database in `refusal` for this VM, until the thread's process closes the index `fd`. Returns 0 if the process may
 * map the index. Otherwise returns an error number, which is EBUSY if it has filled in the refusal.
 *
 * The locks of the local file `turns` serialize the claims within this VM. The fanotify group `logs` will report the opens of
 * the database's log.
 */
int wal_claim(pid_t thread, int fd, uint64_t number, int turns, int logs, struct wal_refusal *refusal);
/* Fences the connections that `logs` reports. SQLite maps the index only for the first connection of a process. */
_Noreturn void wal_fence_connections(int logs);

/* --- wal_refusals.c: for the agent --- */

/* Returns whether the guard runs. */
bool wal_is_guarded(void);
/* Handles OP_WAL_REFUSAL, which waits for the next refusal. */
void wal_refusals_call(const struct frame *frame);
/* Forgets the waiting call. */
void wal_refusals_cancel(void);

#endif
