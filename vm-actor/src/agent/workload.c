#define _GNU_SOURCE
#include "workload.h"

#include "abandon.h"
#include "folders.h"
#include "identity.h"
#include "oom.h"
#include "output.h"
#include "poll.h"
#include "power.h"
#include "process.h"
#include "ring.h"
#include "sandbox/sandbox.h"
#include "secrets.h"
#include "sysfs.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* A client that is attached to the main command. */
struct attach {
    uint64_t at; /* offset of the next output byte to send */
    bool end_of_input;
    uint8_t input[WINDOW_BYTES];
    size_t input_length;
};

static enum { NONE, RUNNING, EXITED } state;
static struct process process;
static bool ended; /* the process has exited, but its pipes may still hold output */
static int how;    /* wait status */
static bool out_of_memory;
static bool powers_off; /* the command was killed by a reboot or a power-off, which is no exit to report */
static bool drained; /* all of its output is in the ring */
static bool delivered; /* and in the log */
static bool awaits_clients; /* they are about to attach, and must find the first byte in the ring */
static uint64_t log_at; /* offset of the next output byte for the log */

static void nothing(void *context, short events) {
    (void)context;
    (void)events; /* The work is done before the next poll. */
}

static struct attach *attach_at(size_t index) {
    struct stream *stream = stream_at(index);
    return stream->kind == S_ATTACH ? stream->state : NULL;
}

static void add_exit(struct fields *fields) {
    add_status(fields, how);
    if (out_of_memory) {
        add_number(fields, T_ERRNO, ENOMEM);
    }
}

static bool create_files(const struct frame *frame, const struct user *user) {
    char *folder = text_field(frame, T_FOLDER);
    if (folder != NULL) {
        folders_make(folder); /* If this fails, the start reports why. */
    }
    free(folder);
    const char *wrong = secrets_write(frame, user);
    if (wrong != NULL) {
        fail(frame->stream, errno, "%s", wrong);
    }
    return wrong == NULL;
}

void workload_prepare(const struct frame *frame) {
    /* The command's user may not exist before /etc/passwd is copied in. The start writes the secrets again, for that user. */
    if (create_files(frame, &(struct user){0})) {
        send_frame(F_DONE, frame->stream, NULL, 0);
    }
}

void workload_start(const struct frame *frame) {
    if (state != NONE) {
        fail(frame->stream, EBUSY, "the main command has already been started since the guest booted");
        return;
    }
    identity_await_keys(); /* The workload may be sshd, which exits if it finds no host keys. */
    oom_report();
    struct plan plan;
    if (plan_read(frame, &plan)) {
        plan.is_main = true;
        if (create_files(frame, &plan.user) && process_start(&plan, frame->stream, &process)) {
            state = RUNNING;
            awaits_clients = number_field(frame, T_WAITS, 0) != 0;
            output_announce(true);
            struct fields fields;
            fields_begin(&fields);
            add_number(&fields, T_PID, (uint64_t)process.pid);
            send_fields(F_DONE, frame->stream, &fields);
        }
    }
    plan_free(&plan);
}

void workload_status(const struct frame *frame) {
    static const char *const names[] = {"none", "running", "exited"};
    awaits_clients = false;
    struct fields fields;
    fields_begin(&fields);
    add_text(&fields, T_NAME, names[state]);
    if (state != NONE) {
        add_number(&fields, T_PID, (uint64_t)process.pid);
    }
    if (state == EXITED) {
        add_exit(&fields);
    }
    send_fields(F_DONE, frame->stream, &fields);
}

void attach_open(const struct frame *frame) {
    if (state == NONE) {
        fail(frame->stream, ESRCH, "cannot attach: the main command has not been started");
        return;
    }
    struct stream *stream = stream_open(frame->stream);
    struct attach *attach = stream == NULL ? NULL : calloc(1, sizeof *attach);
    if (attach == NULL) {
        if (stream != NULL) {
            fail(frame->stream, ENOMEM, "cannot attach");
        }
        return;
    }
    attach->at = ring_begin();
    stream->kind = S_ATTACH;
    stream->state = attach;
    struct fields fields;
    fields_begin(&fields);
    add_number(&fields, T_PID, (uint64_t)process.pid);
    send_fields(F_OPENED, stream->number, &fields);
}

void attach_close(struct stream *stream) {
    free(stream->state);
    stream_free(stream);
}

void attach_input(struct stream *stream, const uint8_t *bytes, size_t length) {
    struct attach *attach = stream->state;
    memcpy(attach->input + attach->input_length, bytes, length); /* The data fits, because the host may not exceed its credit. */
    attach->input_length += length;
}

void attach_end_input(struct stream *stream) {
    struct attach *attach = stream->state;
    attach->end_of_input = true;
}

void workload_signal(uint32_t signal) {
    if (state == RUNNING && !ended) {
        oom_report(); /* An earlier kill of another process must not be blamed for this signal. */
        process_signal(&process, signal);
    }
}

void workload_resize(uint16_t columns, uint16_t rows) {
    process_resize(&process, columns, rows);
}

/* Writes pending input to the main command. Returns whether some is left. */
static bool pour(void) {
    bool left = false;
    for (size_t i = 0; i < MAX_STREAMS; i++) {
        struct attach *attach = attach_at(i);
        if (attach == NULL) {
            continue;
        }
        size_t done = process_pour(&process, attach->input, attach->input_length);
        memmove(attach->input, attach->input + done, attach->input_length - done);
        attach->input_length -= done;
        if (done > 0) {
            give_credit(stream_at(i), (uint32_t)done);
        }
        if (attach->end_of_input && attach->input_length == 0 && !process.terminal) {
            close_watched(&process.in);
        }
        left = left || attach->input_length > 0;
    }
    return left;
}

/* Returns how many more bytes the ring can take without overwriting undelivered output. */
static size_t room(void) {
    uint64_t oldest = awaits_clients ? 0 : log_at;
    for (size_t i = 0; i < MAX_STREAMS; i++) {
        struct attach *attach = attach_at(i);
        if (attach != NULL && attach->at < oldest) {
            oldest = attach->at;
        }
    }
    return RING_BYTES - (size_t)(ring_end() - oldest);
}

/* Reads the main command's output into the ring. Returns false at the end of the output. */
static bool take(int fd, bool errors) {
    size_t left = room();
    while (left > 0) {
        size_t piece;
        uint8_t *bytes = ring_room(left, &piece);
        ssize_t n = read(fd, bytes, piece);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0 && errno == EAGAIN) {
            return !ended;
        }
        if (n <= 0) {
            return false;
        }
        ring_added((size_t)n, errors);
        left -= (size_t)n;
    }
    return true;
}

/* Appends the cause to the command's standard error, unless that would overwrite undelivered output. */
static void report_out_of_memory(void) {
    char line[256];
    const char *text = line;
    snprintf(line, sizeof line, "%sstardust: the command was killed: out of memory. %s%s", process.terminal ? "\r\n" : "", oom_advice(),
             process.terminal ? "\r\n" : "\n");
    for (size_t left = strlen(text), piece; left > 0 && left <= room(); text += piece, left -= piece) {
        uint8_t *bytes = ring_room(left, &piece);
        memcpy(bytes, text, piece);
        ring_added(piece, !process.terminal);
    }
}

static void hand_to_log(void) {
    const uint8_t *bytes;
    bool errors;
    size_t length;
    if (process.terminal && !output_has_channel()) {
        log_at = ring_end(); /* The serial port is too slow for a program that redraws its screen. */
    }
    while ((length = ring_run(log_at, &bytes, &errors)) > 0) {
        size_t taken = output_take(errors, bytes, length);
        log_at += taken;
        if (taken < length) {
            return; /* An event follows when the host has taken more. */
        }
    }
    output_flush();
}

static void hand_to(struct stream *stream) {
    struct attach *attach = stream->state;
    const uint8_t *bytes;
    bool errors;
    size_t length;
    while (stream_may_send(stream) && (length = ring_run(attach->at, &bytes, &errors)) > 0) {
        length = length < stream->may_send ? length : stream->may_send;
        length = length < MAX_PAYLOAD ? length : MAX_PAYLOAD;
        send_frame(errors ? F_ERRORS : F_OUTPUT, stream->number, bytes, length);
        stream->may_send -= (uint32_t)length;
        attach->at += length;
    }
    if (state == EXITED && attach->at == ring_end() && stream->parking == NULL) {
        struct fields fields;
        fields_begin(&fields);
        add_exit(&fields);
        send_fields(F_EXIT, stream->number, &fields);
        attach_close(stream);
    }
}

static void hand_on(void) {
    hand_to_log();
    for (size_t i = 0; i < MAX_STREAMS; i++) {
        if (attach_at(i) != NULL) {
            hand_to(stream_at(i));
        }
    }
}

static void watch_for(int fd, short events) {
    if (fd >= 0 && events != 0) {
        watch(fd, events, nothing, NULL);
    } else if (fd >= 0) {
        unwatch(fd);
    }
}

void workload_go_on(void) {
    if (state == NONE) {
        return;
    }
    short in = pour() ? POLLOUT : 0;
    if (process.out >= 0 && !take(process.out, false)) {
        process_close_output(&process);
    }
    if (process.errors >= 0 && !take(process.errors, true)) {
        close_watched(&process.errors);
    }
    if (!drained && ended && process.out < 0 && process.errors < 0) {
        drained = true;
        if (out_of_memory) {
            report_out_of_memory();
        }
        close_watched(&process.in);
    }
    hand_on();
    /* A client that has seen the exit must find the whole output in the log. */
    delivered = delivered || (drained && log_at == ring_end() && output_finish());
    if (state == RUNNING && delivered && !powers_off) {
        state = EXITED;
        abandon_look();
        hand_on();
    }
    short out = room() > 0 ? POLLIN : 0;
    if (process.out >= 0 && process.out == process.in) {
        watch_for(process.out, (short)(out | in));
    } else {
        watch_for(process.out, out);
        watch_for(process.in, in);
    }
    watch_for(process.errors, out);
}

bool workload_ended(pid_t pid, int status) {
    if (state != RUNNING || ended || pid != process.pid) {
        return false;
    }
    ended = true;
    how = sandbox_fatal_signal() != 0 ? W_EXITCODE(0, sandbox_fatal_signal()) : status;
    out_of_memory = oom_explains(how);
    if (!out_of_memory) {
        oom_report();
    }
    /* Linux reports reboot(2) in a PID namespace by these signals, of which its PID 1 cannot die otherwise. */
    powers_off = pid == sandbox_init() && WIFSIGNALED(status) && (WTERMSIG(status) == SIGHUP || WTERMSIG(status) == SIGINT);
    if (powers_off) {
        power_off(WTERMSIG(status) == SIGHUP);
    }
    sandbox_release();
    return true;
}

void workload_ask_to_end(uint32_t signal) {
    if (workload_is_running() && signal > 0 && signal < NSIG) {
        oom_report();
        kill(process.pid, (int)signal);
    }
}

void workload_report_kills(void) {
    /* A command that the kernel has killed may not have been reaped yet. It has released its memory by then. */
    if (workload_is_running() && *sysfs_field("VmSize:", "/proc/%d/status", process.pid) != 0) {
        oom_report();
    }
}

bool workload_is_running(void) {
    return state == RUNNING && !ended;
}

bool workload_has_started(void) {
    return state != NONE;
}

bool workload_is_draining(void) {
    return ended && !delivered;
}

bool workload_is_over(void) {
    return state == EXITED;
}
