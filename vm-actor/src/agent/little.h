/* Reads and writes little-endian numbers, as used in frames, fields and most on-disk structures. */
#ifndef STARDUST_LITTLE_H
#define STARDUST_LITTLE_H

#include <stddef.h>
#include <stdint.h>

/* The number in so many bytes, at most 8. */
uint64_t little_read(const uint8_t *at, size_t bytes);
/* That in 4 bytes. */
uint32_t little32(const uint8_t *at);
void little_write(uint8_t *at, uint64_t number, size_t bytes);

#endif
