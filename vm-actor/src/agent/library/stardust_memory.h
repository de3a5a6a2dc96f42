/*
 * Persistent memory for programs in a Stardust guest. Compile stardust_memory.c with your program; it needs only glibc or musl.
 *
 * A region is either named or a range. A named region is a file below /run/persistent. A range is marked memory without a name;
 * its label is PROGRAM@0xADDRESS. On failure, a function returns -1 or NULL and sets errno. ENODEV means that the VM has no
 * persistent memory, and ENOSPC that it is full.
 */
#ifndef STARDUST_MEMORY_H
#define STARDUST_MEMORY_H

#include <stddef.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/types.h>

#ifdef __cplusplus
extern "C" {
#endif

#define PERSISTENT_DIRECTORY "/run/persistent"

enum { PERSISTENT_MAX_NAME = 128, PERSISTENT_MAX_REGIONS = 1024 };

struct persistent_region {
    uint64_t address; /* where a range was marked, or 0 for a named region */
    uint64_t size;
    uint64_t changed_ms; /* since 1970 */
    uint32_t mode;
    uint32_t uid;
    uint32_t gid;
    char name[156]; /* the name or the label */
};

/* The condition of the regions at the start of this boot. Only a clean or an unclean boot starts with regions. */
enum persistent_state {
    PERSISTENT_EMPTY,
    PERSISTENT_CLEAN,
    PERSISTENT_UNCLEAN,
    PERSISTENT_REJECTED,
    PERSISTENT_WITHHELD,
    PERSISTENT_LOST
};

struct persistent_status {
    uint64_t used_bytes;
    uint64_t limit_bytes;
    uint32_t state;
    char reason[452];
};

/*
 * Moves page-aligned private memory into a range, and wipes the volatile copy. Address and content stay the same. A range that
 * this program saved at these addresses is overwritten, unless it is still mapped (EBUSY).
 *
 * Other threads must not use the memory during the call. Child processes share marked memory. Unmark it before free().
 */
int mark_persistent(void *address, size_t size);

/* Like mark_persistent(), but creates a named region. The memory must be writable. EEXIST if the name is taken. */
int mark_persistent_as(const char *name, void *address, size_t size, mode_t mode);

/*
 * Moves marked or mapped memory back into volatile memory, and deletes the persistent copy. A named region can only be unmarked
 * as a whole. ENOENT if none of the memory is persistent, and EBUSY if a range has another mapping.
 */
int unmark_persistent(void *address, size_t size);

/* Stores up to `capacity` regions, and returns the number of regions that the caller may see. */
ssize_t query_persistent_regions(struct persistent_region *regions, size_t capacity);

/* Creates a named region of zeros. EEXIST if the name is taken. */
int create_persistent(const char *name, size_t size, mode_t mode);

/* Grows a named region to at least `size` bytes. Map it again to use the new part. */
int grow_persistent(const char *name, size_t size);

/*
 * Maps the first *size bytes of a region, given its name or label. If *size is 0, maps all of it and stores the size. With an
 * `address` other than NULL, the region replaces the memory there. `protection` is as for mmap(), and munmap() undoes the call.
 */
void *map_persistent(const char *name, void *address, size_t *size, int protection);

/* Deletes a region, given its name or label. EBUSY for a range that is mapped. */
int remove_persistent(const char *name);

/* Merges adjacent ranges, and returns free space to the host. */
int compact_persistent(void);

/* Returns when the host has durably saved all regions. */
int save_persistent(void);

int query_persistent_status(struct persistent_status *status);

#ifdef STARDUST_MEMORY_INTERNAL
/* The protocol of the guest's memory service. Programs are linked with copies of it, so it must stay compatible. */

#define PERSISTENT_TOOLS "/run/stardust"
#define PERSISTENT_SOCKET "memory.sock"
#define PERSISTENT_RANGES ".ranges"

/* ext4 ignores hole punching beyond 4 TiB, so the ranges of a program have one file per window of this size. */
#define PERSISTENT_WINDOW (UINT64_C(1) << 40)

enum { PERSISTENT_PAGE = 4096, PERSISTENT_MAX_RANGES = 512 };
enum { ASK_STATUS = 1, ASK_LIST, ASK_REPORT, ASK_SYNC, ASK_SAVE, ASK_COMPACT, ASK_NEW_RANGE, ASK_UNUSED };

struct persistent_request {
    uint64_t operation;
    /* For ASK_UNUSED: a part of a file, and the address at which the caller may have mapped that part. */
    uint64_t inode;
    uint64_t offset;
    uint64_t size;
    uint64_t address;
};

struct persistent_response {
    uint32_t error;
    uint32_t length; /* of the payload that follows */
};

#ifndef __cplusplus
_Static_assert(sizeof(struct persistent_region) == 192 && offsetof(struct persistent_region, name) == 36, "protocol changed");
_Static_assert(sizeof(struct persistent_status) == 472 && offsetof(struct persistent_status, reason) == 20, "protocol changed");
_Static_assert(sizeof(struct persistent_request) == 40 && ASK_UNUSED == 8, "protocol changed");
#endif

/* Sends a request that has no arguments and no result. */
int persistent_ask(uint64_t operation);

/* Opens the file of a named region. */
int persistent_open(const char *name, int flags);
#endif

#ifdef __cplusplus
}
#endif

#endif
