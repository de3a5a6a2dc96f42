/* The parts of the memory service. Unless noted otherwise, a function that returns an int returns 0 or an errno. */
#ifndef STARDUST_PERSISTENT_INTERNAL_H
#define STARDUST_PERSISTENT_INTERNAL_H

#include "persistent.h"

#include <dirent.h>
#include <sys/stat.h>

#define EXT4_SETTINGS "/sys/fs/ext4/pmem0"

/* --- control.c: the control area --- */

enum { HOST_LIST = 1, HOST_FILES, HOST_MARK, HOST_UNMARK, HOST_COMPACT, HOST_SAVE, HOST_DISCARD };
enum { CONTROL_BYTES = 2 << 20, CONTROL_PAYLOAD = 256 << 10, REGION_HEADER = 40, MAX_REGION = REGION_HEADER + PERSISTENT_MAX_NAME };

/* The host's region table. The name of a range is its program, not its label. */
struct table {
    struct persistent_region regions[PERSISTENT_MAX_REGIONS];
    size_t count;
};

int control_open(void);
/* Reads the state, its reason and the limit. */
int control_status(struct persistent_status *status);
/* Waits until the host has answered the last request, which a killed service may have left behind. */
int control_settle(void);
int control_ask(uint32_t operation, const void *payload, size_t length);
int control_list(struct table *table);
/* Writes a region in the host's format, and returns its length. */
size_t control_encode(uint8_t *to, const struct persistent_region *region);

/* --- files.c: the files and their report --- */

struct usage {
    uint64_t overhead_bytes; /* directories and extent trees */
    uint64_t entries;
    uint64_t directory_times; /* changes with every directory */
};

/* Opens a directory without following a link. Returns NULL on failure. */
DIR *files_open_directory(int parent, const char *name);
/* Returns a region without a name, with the attributes of a file. */
struct persistent_region files_region(const struct stat *file);
struct usage files_scan(int root);
/* Adds a range file's time of last change to the last scan. */
void files_add_time(const struct persistent_region *range);
/* Sends the last scan to the host, unless the host has it already. */
int files_report(uint64_t used_bytes);

/* --- ranges.c: the ranges --- */

/* Makes the host's ranges equal to the data in the range files. */
int ranges_reconcile(int root);
/* Deletes empty range files, and frees the blocks of interrupted calls. No program may be using the files. */
void ranges_clean(int root);
/* Creates a user's directory, and makes sure that the table can take another range. */
int ranges_prepare(int root, uid_t owner);
/* Handles ASK_UNUSED. */
int ranges_require_unused(int root, pid_t caller, const struct persistent_request *request);

/* --- space.c: the limit and the free blocks --- */

/* Applies the host's limit, and returns the current status. */
int space_update(int root, uint64_t overhead_bytes, struct persistent_status *status);
/* Lets the host free the unused blocks. */
int space_discard(int root);

/* --- setup.c: the mounts --- */

/* Writes a number to a file in /sys or /proc. */
int setup_write(const char *path, int64_t number);
/* Mounts the file system and the tools. Returns NULL on success. Otherwise returns cause and remedy. */
const char *setup_mount(void);
void setup_unmount(void);
/* Returns a descriptor of a mount that does not keep init from unmounting it, or -1. */
int setup_open(const char *path);
/* Moves both mounts up if init has mounted a new /run over them since the previous call. */
void setup_follow_run(void);
/* Makes the file system read-only if it is still mounted. Returns false while a file is open for writing. */
bool setup_make_read_only(void);
bool setup_is_mounted(void);

/* --- service.c --- */

/*
 * Runs the service, and writes an errno to `ready` when programs can start. A `supervised` service stops on SIGUSR1 from the
 * agent, and any other on SIGTERM from init.
 */
_Noreturn void service_run(int ready, bool supervised, bool restarted);

#endif
