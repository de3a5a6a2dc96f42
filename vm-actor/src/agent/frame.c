/* Frames: 12 bytes of header (payload length, type, three zeros, stream; little-endian) and up to 64 KiB. */
#include "agent.h"
#include "little.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { FULL_BYTES = 512 << 10 };

static int connection = -1;

static uint8_t input[HEADER_BYTES + MAX_PAYLOAD];
static size_t input_length;
static bool read_out;

static uint8_t *output;
static size_t output_length;
static size_t output_sent;
static size_t output_room;

void connection_begin(int fd) {
    read_out = false;
    connection = fd;
    input_length = 0;
    output_length = 0;
    output_sent = 0;
}

/* Handles all complete frames. Returns false if a frame is invalid. */
static bool handle_input(void (*handle)(const struct frame *)) {
    size_t at = 0;
    while (input_length - at >= HEADER_BYTES) {
        const uint8_t *header = input + at;
        uint32_t length = little32(header);
        if (length > MAX_PAYLOAD || header[5] != 0 || header[6] != 0 || header[7] != 0) {
            fprintf(stderr, "stardust-agent: received an invalid frame\n");
            return false;
        }
        if (input_length - at < HEADER_BYTES + length) {
            break;
        }
        struct frame frame = {header[4], little32(header + 8), header + HEADER_BYTES, length};
        handle(&frame);
        at += HEADER_BYTES + length;
    }
    if (at > 0) {
        memmove(input, input + at, input_length - at);
        input_length -= at;
    }
    return true;
}

bool connection_read(void (*handle)(const struct frame *)) {
    while (true) {
        ssize_t n = read(connection, input + input_length, sizeof input - input_length);
        if (n < 0) {
            return errno == EAGAIN || errno == EINTR;
        }
        if (n == 0) {
            read_out = true;
            return false;
        }
        input_length += (size_t)n;
        if (!handle_input(handle)) {
            return false;
        }
    }
}

bool connection_is_read_out(void) {
    return read_out;
}

bool connection_write(void) {
    while (output_sent < output_length) {
        ssize_t n = write(connection, output + output_sent, output_length - output_sent);
        if (n < 0) {
            return errno == EAGAIN || errno == EINTR;
        }
        output_sent += (size_t)n;
    }
    output_length = 0;
    output_sent = 0;
    return true;
}

bool connection_has_output(void) {
    return output_sent < output_length;
}

bool connection_is_full(void) {
    return output_length - output_sent >= FULL_BYTES;
}

uint8_t *frame_room(size_t length) {
    size_t wanted = HEADER_BYTES + length;
    if (output_length + wanted > output_room && output_sent > 0) {
        memmove(output, output + output_sent, output_length - output_sent);
        output_length -= output_sent;
        output_sent = 0;
    }
    if (output_length + wanted > output_room) {
        output_room = 2 * (output_length + wanted);
        output = realloc(output, output_room);
        if (output == NULL) {
            fprintf(stderr, "stardust-agent: out of memory\n");
            exit(1);
        }
    }
    return output + output_length + HEADER_BYTES;
}

void frame_header(uint8_t at[HEADER_BYTES], uint8_t type, uint32_t stream, size_t length) {
    little_write(at, length, 4);
    little_write(at + 4, type, 4);
    little_write(at + 8, stream, 4);
}

void frame_put(uint8_t type, uint32_t stream, size_t length) {
    if (connection < 0) {
        return;
    }
    frame_header(output + output_length, type, stream, length);
    output_length += HEADER_BYTES + length;
}

void send_frame(uint8_t type, uint32_t stream, const void *payload, size_t length) {
    uint8_t *at = frame_room(length);
    if (length > 0) {
        memcpy(at, payload, length);
    }
    frame_put(type, stream, length);
}
