#include "parking.h"

#include "poll.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* The keys of all streams fit in one frame. The time limit counts only while the guest runs. */
enum { KEY_BYTES = 200, REQUEST_BYTES = 512, PARKED_MS = 120000 };

/* A frame of output that the host has returned. */
struct unread {
    struct unread *next;
    uint8_t type;
    uint32_t length;
    uint8_t bytes[];
};

struct parking {
    /* The payload of the suspend frame: the key and, for S_EXITED, the exit status. */
    uint8_t request[REQUEST_BYTES];
    uint32_t request_length;
    struct field key;
    struct unread *first;
    struct unread **end;
    uint32_t unread_bytes;
};

/* No host has resumed these streams, so their clients are gone. */
static void expire(void) {
    for (size_t i = 0; i < MAX_STREAMS; i++) {
        if (stream_at(i)->parked) {
            stream_close(stream_at(i));
        }
    }
}

static struct timer expiry = {.fire = expire};

void parking_free(struct parking *parking) {
    while (parking != NULL && parking->first != NULL) {
        struct unread *sent = parking->first;
        parking->first = sent->next;
        free(sent);
    }
    free(parking);
}

static struct stream *open_exited(uint32_t number) {
    struct stream *stream = stream_open(number);
    if (stream != NULL) {
        stream->kind = S_EXITED;
        stream->window = MAX_WINDOW_BYTES;
    }
    return stream;
}

static void reject(struct stream *stream, int error, const char *why) {
    fail(stream->number, error, "cannot keep the command during the migration: %s", why);
    stream_close(stream);
}

void parking_suspend(const struct frame *frame) {
    struct field field;
    struct stream *stream = find_field(frame, T_CODE, &field) ? open_exited(frame->stream) : stream_find(frame->stream);
    if (stream == NULL || stream->parking != NULL) {
        return; /* The command's exit frame may be on its way to the host. */
    }
    if (stream->kind == S_READ || stream->kind == S_WRITE || frame->length > REQUEST_BYTES
        || !find_field(frame, T_BYTES, &field) || field.length > KEY_BYTES) {
        reject(stream, EINVAL, "the request is invalid");
        return;
    }
    struct parking *parking = calloc(1, sizeof *parking);
    if (parking == NULL) {
        reject(stream, ENOMEM, "its state does not fit in the guest");
        return;
    }
    memcpy(parking->request, frame->payload, frame->length);
    parking->request_length = frame->length;
    parking->key = field;
    parking->key.bytes = parking->request + (field.bytes - frame->payload);
    parking->end = &parking->first;
    stream->parking = parking;
    send_frame(F_SUSPENDED, stream->number, NULL, 0);
}

bool parking_store(struct stream *stream, const struct frame *frame) {
    struct parking *parking = stream->parking;
    if (parking == NULL || frame->length == 0) {
        return true;
    }
    if (frame->length > stream->window - parking->unread_bytes) {
        return false;
    }
    struct unread *unread = malloc(sizeof *unread + frame->length);
    if (unread == NULL) {
        reject(stream, ENOMEM, "its unread output does not fit in the guest");
        return true;
    }
    unread->next = NULL;
    unread->type = frame->type;
    unread->length = frame->length;
    memcpy(unread->bytes, frame->payload, frame->length);
    *parking->end = unread;
    parking->end = &unread->next;
    parking->unread_bytes += frame->length;
    return true;
}

void parking_park(struct stream *stream) {
    if (stream->parking != NULL) {
        stream->parked = true;
        timer_set(&expiry, PARKED_MS);
        send_frame(F_DONE, stream->number, NULL, 0);
    }
}

static struct stream *find_parked(const struct field *key) {
    for (size_t i = 0; i < MAX_STREAMS; i++) {
        struct stream *stream = stream_at(i);
        if (stream->parked && stream->parking->key.length == key->length
            && memcmp(stream->parking->key.bytes, key->bytes, key->length) == 0) {
            return stream;
        }
    }
    return NULL;
}

void parking_resume(const struct frame *frame) {
    struct field key;
    struct stream *stream = find_field(frame, T_BYTES, &key) ? find_parked(&key) : NULL;
    if (stream == NULL) {
        fail(frame->stream, 0, "the command was killed, because no host resumed it within %d s", PARKED_MS / 1000);
        return;
    }
    if (stream_find(frame->stream) != NULL) {
        fail(frame->stream, 0, "stream %u is in use", frame->stream);
        return;
    }
    struct parking *parking = stream->parking;
    stream->number = frame->stream;
    stream->parked = false;
    stream->parking = NULL;
    stream->may_send = stream->window - parking->unread_bytes;
    stream->may_take += stream->owed;
    stream->owed = 0;
    struct fields fields;
    fields_begin(&fields);
    add_number(&fields, T_WINDOW, stream->window);
    add_number(&fields, T_SIZE, stream->may_take);
    send_fields(F_OPENED, stream->number, &fields);
    for (const struct unread *unread = parking->first; unread != NULL; unread = unread->next) {
        send_frame(unread->type, stream->number, unread->bytes, unread->length);
    }
    if (stream->kind == S_EXITED) {
        send_frame(F_EXIT, stream->number, parking->request, parking->request_length);
        stream_free(stream);
    }
    parking_free(parking);
}

void parking_list(uint32_t number) {
    struct fields fields;
    fields_begin(&fields);
    for (size_t i = 0; i < MAX_STREAMS; i++) {
        const struct stream *stream = stream_at(i);
        if (stream->parked) {
            add_bytes(&fields, T_BYTES, stream->parking->key.bytes, stream->parking->key.length);
        }
    }
    send_fields(F_DONE, number, &fields);
}
