/* A ring buffer of the main command's recent output, which distinguishes standard output from standard error. */
#ifndef STARDUST_RING_H
#define STARDUST_RING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { RING_BYTES = 64 << 10 };

/* The offsets of the oldest retained byte and of the next byte, counted from the start of the output. */
uint64_t ring_begin(void);
uint64_t ring_end(void);
/* Returns contiguous space for up to `wanted` bytes, overwriting the oldest data. Call ring_added() with the number written. */
uint8_t *ring_room(size_t wanted, size_t *room);
void ring_added(size_t length, bool errors);
/* Returns the length of the contiguous run at `at` that is all standard output or all standard error; 0 at the end. */
size_t ring_run(uint64_t at, const uint8_t **bytes, bool *errors);

#endif
