/* Passes the guard's refusals to the host. They wait in the socket while the host has no call open. */
#include "wal.h"

#include "../poll.h"
#include "../process.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>

static int guard = -1;
static uint32_t host_call;

bool wal_is_guarded(void) {
    if (guard < 0) {
        guard = wal_guard_connect();
    }
    return guard >= 0;
}

static void refusal_ready(void *context, short events) {
    (void)context;
    (void)events;
    static struct fields fields;
    struct wal_refusal refusal;
    ssize_t length = recv(guard, &refusal, sizeof refusal, 0) - (ssize_t)offsetof(struct wal_refusal, database);
    if (length < 0) {
        close_watched(&guard);
        fail(host_call, ESRCH, "the guard of SQLite databases has exited");
        return;
    }
    fields_begin(&fields);
    add_bytes(&fields, T_PATH, refusal.database, (size_t)length);
    add_number(&fields, T_CODE, refusal.reason);
    add_number(&fields, T_VALUE, refusal.holder);
    send_fields(F_DONE, host_call, &fields);
    unwatch(guard);
}

void wal_refusals_call(const struct frame *frame) {
    if (!wal_is_guarded()) {
        fail(frame->stream, ESRCH, "this guest has no guard of SQLite databases");
        return;
    }
    host_call = frame->stream;
    watch(guard, POLLIN, refusal_ready, NULL);
}

void wal_refusals_cancel(void) {
    if (guard >= 0) {
        unwatch(guard);
    }
}
