/* Reads SFTP requests from standard input, and writes responses to standard output. Numbers are big-endian. */
#ifndef STARDUST_SSH_PACKET_H
#define STARDUST_SSH_PACKET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

/* OpenSSH's clients accept no larger packet. */
enum { PACKET_BYTES = 256 << 10, DATA_BYTES = PACKET_BYTES - 1024 };

enum { HAS_SIZE = 1, HAS_OWNER = 2, HAS_MODE = 4, HAS_TIMES = 8 };

struct attributes {
    uint32_t present;
    uint64_t size;
    uid_t uid;
    gid_t gid;
    mode_t mode;
    struct timespec times[2]; /* access, modification */
};

/* Returns 1 and the type of the next request, 0 at the end of the input, or -1 for a length that is out of range. */
int request_read(uint8_t *type);
/* Whether all fields so far were valid. An invalid field is read as zero or as empty. */
bool request_is_valid(void);
uint64_t take_number(size_t bytes);
/* The results are valid until the next request. */
const uint8_t *take_bytes(size_t *length);
const char *take_text(void);
struct attributes take_attributes(void);

void response_begin(uint8_t type, uint32_t id);
void put_number(uint64_t number, size_t bytes);
void put_bytes(const void *bytes, size_t length);
void put_text(const char *text);
/* NULL stands for no attributes. */
void put_attributes(const struct stat *status);
bool response_send(void);

#endif
