/* Exchanges requests with the host through the control area. */
#define _GNU_SOURCE
#include "internal.h"

#include "../little.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

enum { PAGE = PERSISTENT_PAGE, ASKED_AT = 4096, ANSWERED_AT = 8192, REQUEST_AT = 64 << 10, RESPONSE_AT = 1 << 20 };
enum { VERSION = 1, MESSAGE_HEADER = 8, REASON_AT = 64, REASON_BYTES = 448, FAST_POLLS = 100, SLOW_POLL_MS = 10 };

static _Alignas(PAGE) uint8_t buffer[CONTROL_PAYLOAD + PAGE];
static int device = -1;
static off_t area;
static uint8_t asked;

static size_t whole_pages(size_t length) {
    return (length + PAGE - 1) / PAGE * PAGE;
}

static bool load(off_t offset, size_t length) {
    return pread(device, buffer, whole_pages(length), area + offset) >= (ssize_t)length;
}

static bool store(off_t offset, size_t length) {
    memset(buffer + length, 0, whole_pages(length) - length);
    return pwrite(device, buffer, whole_pages(length), area + offset) >= (ssize_t)length;
}

int control_open(void) {
    device = open(PERSISTENT_DEVICE, O_RDWR | O_DIRECT | O_CLOEXEC);
    if (device < 0) {
        return errno;
    }
    area = lseek(device, 0, SEEK_END) - CONTROL_BYTES;
    if (!load(ASKED_AT, 1)) {
        return EIO;
    }
    asked = buffer[0];
    return 0;
}

int control_status(struct persistent_status *status) {
    if (!load(0, PAGE) || memcmp(buffer, "SDPM", 4) != 0 || little32(buffer + 4) != VERSION) {
        return EPROTO;
    }
    *status = (struct persistent_status){.state = little32(buffer + 8), .limit_bytes = (uint64_t)little32(buffer + 16) << 20};
    memcpy(status->reason, buffer + REASON_AT, REASON_BYTES);
    return 0;
}

/* There is no timeout: the host could still carry out an abandoned discard after the blocks are in use again. */
int control_settle(void) {
    for (uint64_t polls = 0; load(ANSWERED_AT, 1); polls++) {
        if (buffer[0] == asked) {
            return 0;
        }
        poll(NULL, 0, polls < FAST_POLLS ? 1 : SLOW_POLL_MS);
    }
    return EIO;
}

int control_ask(uint32_t operation, const void *payload, size_t length) {
    little_write(buffer, operation, 4);
    little_write(buffer + 4, length, 4);
    if (length > 0) {
        memcpy(buffer + MESSAGE_HEADER, payload, length);
    }
    if (!store(REQUEST_AT, MESSAGE_HEADER + length)) {
        return EIO;
    }
    buffer[0] = ++asked;
    return store(ASKED_AT, 1) && control_settle() == 0 && load(RESPONSE_AT, MESSAGE_HEADER) ? (int)little32(buffer) : EIO;
}

int control_list(struct table *table) {
    table->count = 0;
    int error = control_ask(HOST_LIST, NULL, 0);
    size_t left = little32(buffer + 4);
    if (error != 0 || left > CONTROL_PAYLOAD || !load(RESPONSE_AT, MESSAGE_HEADER + left)) {
        return error != 0 ? error : EPROTO;
    }
    for (const uint8_t *at = buffer + MESSAGE_HEADER; left > 0;) {
        size_t name = little32(at + 36);
        if (name > PERSISTENT_MAX_NAME || REGION_HEADER + name > left || table->count == PERSISTENT_MAX_REGIONS) {
            return EPROTO;
        }
        struct persistent_region *region = &table->regions[table->count++];
        *region = (struct persistent_region){
            .address = little_read(at, 8),
            .size = little_read(at + 8, 8),
            .changed_ms = little_read(at + 16, 8),
            .mode = little32(at + 24),
            .uid = little32(at + 28),
            .gid = little32(at + 32),
        };
        memcpy(region->name, at + REGION_HEADER, name);
        at += REGION_HEADER + name;
        left -= REGION_HEADER + name;
    }
    return 0;
}

size_t control_encode(uint8_t *to, const struct persistent_region *region) {
    size_t name = strnlen(region->name, PERSISTENT_MAX_NAME);
    little_write(to, region->address, 8);
    little_write(to + 8, region->size, 8);
    little_write(to + 16, region->changed_ms, 8);
    little_write(to + 24, region->mode, 4);
    little_write(to + 28, region->uid, 4);
    little_write(to + 32, region->gid, 4);
    little_write(to + 36, name, 4);
    memcpy(to + REGION_HEADER, region->name, name);
    return REGION_HEADER + name;
}
