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

/* Writes an archive of `path` to standard output. Returns the exit code. */
int pack(const char *path, bool follow);
/* Describes `path` to the host, then extracts the archive on standard input there. Returns the exit code. */
int unpack(const char *path);

/* Writes a record. The caller must reserve HEADER_BYTES in front of the payload. */
bool record_write(uint8_t type, uint8_t *payload, size_t length);
bool record_write_fields(uint8_t type, const struct fields *fields);
/* Reads the next record. Returns false at the end of the input or if the record is malformed. */
bool record_read(struct frame *record);

#endif
