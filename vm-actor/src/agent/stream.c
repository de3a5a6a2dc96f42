/* Tracks the streams that the host has open. */
#include "agent.h"
#include "hotplug/job.h"
#include "little.h"
#include "nfs/wal.h"
#include "parking.h"
#include "sharing/sharing.h"
#include "workload.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { TEXT_BYTES = 512, CREDIT_BYTES = 64 << 10 };

static struct stream streams[MAX_STREAMS];

struct stream *stream_open(uint32_t number) {
    if (stream_find(number) != NULL) {
        fail(number, 0, "stream %u is in use", number);
        return NULL;
    }
    for (size_t i = 0; i < MAX_STREAMS; i++) {
        if (streams[i].kind == S_FREE) {
            streams[i] = (struct stream){
                .number = number,
                .may_send = WINDOW_BYTES,
                .may_take = WINDOW_BYTES,
                .window = WINDOW_BYTES,
            };
            return &streams[i];
        }
    }
    fail(number, 0, "the limit of %d open streams is reached", MAX_STREAMS);
    return NULL;
}

struct stream *stream_find(uint32_t number) {
    for (size_t i = 0; i < MAX_STREAMS; i++) {
        if (streams[i].kind != S_FREE && !streams[i].parked && streams[i].number == number) {
            return &streams[i];
        }
    }
    return NULL;
}

struct stream *stream_at(size_t index) {
    return &streams[index];
}

void stream_free(struct stream *stream) {
    parking_free(stream->parking);
    memset(stream, 0, sizeof *stream);
}

void stream_close(struct stream *stream) {
    if (stream->kind == S_EXEC) {
        exec_close(stream);
    } else if (stream->kind == S_ATTACH) {
        attach_close(stream);
    } else if (stream->kind == S_EXITED) {
        stream_free(stream);
    } else if (stream->kind != S_FREE) {
        copy_close(stream);
    }
}

void streams_close(void) {
    jobs_cancel();
    sharing_cancel();
    wal_refusals_cancel();
    for (size_t i = 0; i < MAX_STREAMS; i++) {
        if (!streams[i].parked) {
            stream_close(&streams[i]);
        }
    }
}

bool stream_may_send(const struct stream *stream) {
    return stream->may_send > 0 && stream->parking == NULL && !connection_is_full();
}

void fail(uint32_t stream, int error, const char *format, ...) {
    char text[TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    struct fields fields;
    fields_begin(&fields);
    add_number(&fields, T_ERRNO, (uint64_t)error);
    add_text(&fields, T_TEXT, text);
    if (error != 0) {
        add_text(&fields, T_NAME, strerror(error));
    }
    send_fields(F_FAILED, stream, &fields);
}

void give_credit(struct stream *stream, uint32_t bytes) {
    stream->owed += bytes;
    if (stream->parking != NULL || (stream->owed < CREDIT_BYTES && stream->may_take >= CREDIT_BYTES)) {
        return;
    }
    uint8_t number[4];
    bytes = stream->owed;
    stream->owed = 0;
    stream->may_take += bytes;
    little_write(number, bytes, sizeof number);
    send_frame(F_CREDIT, stream->number, number, sizeof number);
}
