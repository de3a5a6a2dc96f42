/* Fields of a payload: tag (2 bytes), length (4 bytes), bytes; little-endian. */
#include "agent.h"
#include "little.h"

#include <stdlib.h>
#include <string.h>

enum { FIELD_HEADER_BYTES = 6 };

int next_field(const struct frame *frame, size_t *at, struct field *field) {
    size_t left = frame->length - *at;
    if (left == 0) {
        return 0;
    }
    if (left < FIELD_HEADER_BYTES) {
        return -1;
    }
    const uint8_t *p = frame->payload + *at;
    field->tag = (uint16_t)little_read(p, 2);
    field->length = little32(p + 2);
    field->bytes = p + FIELD_HEADER_BYTES;
    if (field->length > left - FIELD_HEADER_BYTES) {
        return -1;
    }
    *at += FIELD_HEADER_BYTES + field->length;
    return 1;
}

bool find_field(const struct frame *frame, uint16_t tag, struct field *field) {
    size_t at = 0;
    while (next_field(frame, &at, field) > 0) {
        if (field->tag == tag) {
            return true;
        }
    }
    return false;
}

uint64_t number_field(const struct frame *frame, uint16_t tag, uint64_t otherwise) {
    struct field field;
    if (!find_field(frame, tag, &field) || field.length > sizeof(uint64_t)) {
        return otherwise;
    }
    return little_read(field.bytes, field.length);
}

char *text_of(const struct field *field) {
    if (memchr(field->bytes, 0, field->length) != NULL) {
        return NULL;
    }
    return strndup((const char *)field->bytes, field->length);
}

char *text_field(const struct frame *frame, uint16_t tag) {
    struct field field;
    return find_field(frame, tag, &field) ? text_of(&field) : NULL;
}

void fields_begin(struct fields *fields) {
    fields->length = 0;
}

void add_bytes(struct fields *fields, uint16_t tag, const void *bytes, size_t length) {
    if (length > MAX_PAYLOAD - FIELD_HEADER_BYTES - fields->length) {
        return; /* Only the agent's own texts can be this long, and they are truncated elsewhere. */
    }
    uint8_t *p = fields->bytes + fields->length;
    little_write(p, tag, 2);
    little_write(p + 2, length, 4);
    memcpy(p + FIELD_HEADER_BYTES, bytes, length);
    fields->length += FIELD_HEADER_BYTES + length;
}

void add_number(struct fields *fields, uint16_t tag, uint64_t number) {
    uint8_t bytes[sizeof number];
    little_write(bytes, number, sizeof bytes);
    add_bytes(fields, tag, bytes, sizeof bytes);
}

void add_text(struct fields *fields, uint16_t tag, const char *text) {
    add_bytes(fields, tag, text, strlen(text));
}

void send_fields(uint8_t type, uint32_t stream, const struct fields *fields) {
    send_frame(type, stream, fields->bytes, fields->length);
}
