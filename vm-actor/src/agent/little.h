/* Reads and writes little-endian numbers, as used in frames, fields and most on-disk structures. */
#ifndef STARDUST_LITTLE_H
#define STARDUST_LITTLE_H

#include <stddef.h>
#include <stdint.h>

/* Reads a number of up to 8 bytes. */
uint64_t little_read(const uint8_t *at, size_t bytes);
/* Reads a 4-byte number. */
uint32_t little32(const uint8_t *at);
void little_write(uint8_t *at, uint64_t number, size_t bytes);

#endif
