/*
 * Copies directory trees to and from the host. The agent runs as a command in the guest and writes or reads a stream of
 * records; see docs/internals/formats-agent.md.
 */
#ifndef STARDUST_ARCHIVE_H
#define STARDUST_ARCHIVE_H

#include "agent.h"

#include <stdbool.h>
#include <stdint.h>

enum { A_ENTRY = 1, A_DATA, A_HOLE, A_END };

/* Writes what is at a path to the output; the code to exit with. */
int pack(const char *path, bool follow);
/* Tells what is at a path, and puts there what comes by the input; the code to exit with. */
int unpack(const char *path);

/* Has bytes written as a record; HEADER_BYTES of room are before them. */
bool record_write(uint8_t type, uint8_t *payload, size_t length);
bool record_write_fields(uint8_t type, const struct fields *fields);
/* The next record of the input; false at its end, or when that is none. */
bool record_read(struct frame *record);

#endif
