#include "packet.h"

#include "internal.h"

#include <stdlib.h>
#include <string.h>

enum { LENGTH_BYTES = 4 };

static uint8_t request[PACKET_BYTES];
static size_t request_length;
static size_t request_at;
static bool valid;

static uint8_t response[LENGTH_BYTES + PACKET_BYTES];
static size_t response_length;

int request_read(uint8_t *type) {
    request_at = 0;
    request_length = LENGTH_BYTES;
    if (!read_fully(0, request, LENGTH_BYTES)) {
        return 0;
    }
    request_length = take_number(LENGTH_BYTES);
    if (request_length == 0 || request_length > PACKET_BYTES || !read_fully(0, request, request_length)) {
        return -1;
    }
    request_at = 0;
    valid = true;
    *type = (uint8_t)take_number(1);
    return 1;
}

bool request_is_valid(void) {
    return valid;
}

static bool has(size_t bytes) {
    bool enough = bytes <= request_length - request_at;
    valid = valid && enough;
    return enough;
}

uint64_t take_number(size_t bytes) {
    uint64_t number = 0;
    for (size_t i = 0; i < bytes && has(bytes - i); i++) {
        number = number << 8 | request[request_at++];
    }
    return number;
}

const uint8_t *take_bytes(size_t *length) {
    *length = take_number(LENGTH_BYTES);
    *length = has(*length) ? *length : 0;
    request_at += *length;
    return request + request_at - *length;
}

const char *take_text(void) {
    size_t length;
    const uint8_t *bytes = take_bytes(&length);
    if (!valid || memchr(bytes, 0, length) != NULL) {
        valid = false;
        return "";
    }
    /* The text moves over its length field, which frees a byte for the terminator. */
    char *text = memmove(request + request_at - length - 1, bytes, length);
    text[length] = 0;
    return text;
}

struct attributes take_attributes(void) {
    struct attributes attributes = {.present = (uint32_t)take_number(4)};
    if (attributes.present & HAS_SIZE) {
        attributes.size = take_number(8);
    }
    if (attributes.present & HAS_OWNER) {
        attributes.uid = (uid_t)take_number(4);
        attributes.gid = (gid_t)take_number(4);
    }
    if (attributes.present & HAS_MODE) {
        attributes.mode = (mode_t)take_number(4) & ALLPERMS;
    }
    if (attributes.present & HAS_TIMES) {
        attributes.times[0].tv_sec = (time_t)take_number(4);
        attributes.times[1].tv_sec = (time_t)take_number(4);
    }
    return attributes; /* Extended attributes may follow, but only at the end of a request. */
}

void response_begin(uint8_t type, uint32_t id) {
    response_length = LENGTH_BYTES;
    put_number(type, 1);
    put_number(id, 4);
}

static uint8_t *reserve(size_t bytes) {
    if (bytes > sizeof response - response_length) {
        abort(); /* Each request limits the size of its response. */
    }
    response_length += bytes;
    return response + response_length - bytes;
}

void put_number(uint64_t number, size_t bytes) {
    uint8_t *at = reserve(bytes);
    for (size_t i = bytes; i > 0; i--, number >>= 8) {
        at[i - 1] = (uint8_t)number;
    }
}

void put_bytes(const void *bytes, size_t length) {
    put_number(length, LENGTH_BYTES);
    memcpy(reserve(length), bytes, length);
}

void put_text(const char *text) {
    put_bytes(text, strlen(text));
}

/* SFTP version 3 has unsigned 32-bit times. Without the clamp, 1960 would arrive as 2096. */
static void put_time(time_t seconds) { put_number(seconds < 0 ? 0 : seconds > UINT32_MAX ? UINT32_MAX : (uint64_t)seconds, 4); }

void put_attributes(const struct stat *status) {
    put_number(status == NULL ? 0 : HAS_SIZE | HAS_OWNER | HAS_MODE | HAS_TIMES, 4);
    if (status != NULL) {
        put_number((uint64_t)status->st_size, 8);
        put_number(status->st_uid, 4);
        put_number(status->st_gid, 4);
        put_number(status->st_mode, 4);
        put_time(status->st_atime);
        put_time(status->st_mtime);
    }
}

bool response_send(void) {
    size_t length = response_length;
    response_length = 0;
    put_number(length - LENGTH_BYTES, LENGTH_BYTES);
    return write_fully(1, response, length);
}
