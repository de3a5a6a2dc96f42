/* The disk sharing commands of stardust-memory, and their way to the host. See docs/reference/disk-sharing.md. */
#ifndef STARDUST_SHARING_H
#define STARDUST_SHARING_H

#include "../agent.h"

enum { SERIAL_BYTES = 20, SECTOR_BYTES = 512, RECORD_BYTES = 48, RESPONSE_BYTES = 1 + 128 * RECORD_BYTES };

/* --- relay.c --- */

/* Starts to accept requests. An agent that does not run in a VM never calls it. */
void sharing_allow(void);
/* Links the command into /run, which an init program may have replaced since the last call. */
void sharing_install(void);
/* Delivers the host's last response, and answers this call with the next request. */
void sharing_call(const struct frame *frame);
/* Forgets the host's call. */
void sharing_cancel(void);
/* For the command: sends a request through the agent. Returns the length of the response, or -1 and sets errno. */
ssize_t sharing_ask(const void *request, size_t length, uint8_t response[RESPONSE_BYTES]);

/* --- locate.c --- */

/* Where a file or block device is stored. */
struct location {
    int fd;
    bool is_device;
    uint64_t size;
    char serial[SERIAL_BYTES + 1];
    uint64_t start; /* of the partition on the disk, in bytes */
};

/* A contiguous part of a file. */
struct piece {
    uint64_t offset, disk_offset, length;
};

/* Returns NULL on success, and otherwise the cause. */
const char *locate(const char *path, struct location *location);
/* Finds the first stored part from `offset` on. Returns 1, or 0 if there is none, or -1 and sets errno. */
int locate_piece(const struct location *location, uint64_t offset, struct piece *piece);

/* --- command.c --- */

/* Runs query, map or prefetch on a part of a file, and returns the exit code. */
int sharing_command(const char *verb, const char *path, uint64_t offset, uint64_t length);

#endif
