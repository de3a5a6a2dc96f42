#define _GNU_SOURCE
#include "job.h"

#include "../modules.h"
#include "../poll.h"
#include "../sysfs.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { MAX_JOBS = 32, TEXT_BYTES = 480, POLL_MS = 5, UEVENT_POLL_MS = 100, MAX_TIMEOUT_MS = 86400000 };

/* The child's socket to the agent. */
enum { AGENT_FD = 0 };

struct result {
    int error;
    char text[TEXT_BYTES];
};

static struct job {
    struct frame request; /* has no payload if the entry is free */
    int fd;
    bool cancelled;
    job_step *finish;
} jobs[MAX_JOBS];

static int64_t deadline_ms;

void job_exit(int error, const char *format, ...) {
    struct result result = {.error = error};
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(result.text, sizeof result.text, format, arguments);
    va_end(arguments);
    _exit(write(AGENT_FD, &result, sizeof result) < 0);
}

const char *job_text(const struct frame *frame, uint16_t tag) {
    const char *text = text_field(frame, tag);
    if (text == NULL || *text == 0) {
        job_exit(EINVAL, "the request lacks field %u", tag);
    }
    return text;
}

bool job_is_over(void) {
    return now_ms() >= deadline_ms || poll(&(struct pollfd){.fd = AGENT_FD, .events = POLLIN}, 1, 0) > 0;
}

bool job_wait(const char *part) {
    static int uevents = -1;
    if (part != NULL && uevents < 0 && (uevents = sysfs_subscribe()) >= 0) {
        return true; /* The event may have come before the subscription. */
    }
    struct pollfd source = {.fd = part == NULL ? -1 : uevents, .events = POLLIN};
    while (poll(&source, 1, source.fd < 0 ? POLL_MS : UEVENT_POLL_MS) > 0 && now_ms() < deadline_ms) {
        char event[TEXT_BYTES] = "";
        if (recv(uevents, event, sizeof event - 1, MSG_DONTWAIT) < 0 || strstr(event, part) != NULL) {
            break;
        }
    }
    return !job_is_over();
}

static _Noreturn void run(const struct frame *frame, job_step *work, int agent) {
    uint64_t timeout_ms = number_field(frame, T_NANOSECONDS, 0) / 1000000;
    deadline_ms = now_ms() + (timeout_ms < MAX_TIMEOUT_MS ? (int64_t)timeout_ms : MAX_TIMEOUT_MS);
    /* Inherited descriptors would keep the host's port and the input of commands open. */
    dup2(agent, AGENT_FD);
    modules_close_others();
    work(frame);
    job_exit(0, "%s", "");
}

static void respond(void *context, short events) {
    (void)events;
    struct job *job = context;
    struct result result;
    ssize_t n = recv(job->fd, &result, sizeof result, MSG_DONTWAIT);
    if (n < 0 && errno == EAGAIN) {
        return;
    }
    if (n != sizeof result) {
        result = (struct result){EINTR, "the guest agent's child process was killed. Try again"};
    }
    if (result.error == 0 && job->finish != NULL) {
        job->finish(&job->request);
    }
    if (!job->cancelled) {
        struct fields fields;
        fields_begin(&fields);
        add_number(&fields, T_ERRNO, (uint64_t)result.error);
        add_text(&fields, T_TEXT, result.text);
        send_fields(result.error == 0 ? F_DONE : F_FAILED, job->request.stream, &fields);
    }
    unwatch(job->fd);
    close(job->fd);
    free((void *)job->request.payload);
    job->request.payload = NULL;
}

void job_start(const struct frame *frame, job_step *work, job_step *finish) {
    struct job *job = jobs;
    while (job < jobs + MAX_JOBS && job->request.payload != NULL) {
        job++;
    }
    int ends[2];
    if (job == jobs + MAX_JOBS || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0) {
        fail(frame->stream, EAGAIN, "too many hardware changes are in progress in the guest");
        return;
    }
    uint8_t *payload = malloc(frame->length);
    pid_t pid = payload == NULL ? -1 : fork();
    if (pid == 0) {
        run(frame, work, ends[1]);
    }
    if (pid < 0) {
        fail(frame->stream, errno, "the guest agent cannot start a process");
        close(ends[0]);
        free(payload);
    } else {
        *job = (struct job){.request = *frame, .fd = ends[0], .finish = finish};
        job->request.payload = memcpy(payload, frame->payload, frame->length);
        watch(job->fd, POLLIN, respond, job);
    }
    close(ends[1]);
}

void jobs_cancel(void) {
    for (struct job *job = jobs; job < jobs + MAX_JOBS; job++) {
        if (job->request.payload != NULL) {
            job->cancelled = true;
            shutdown(job->fd, SHUT_WR);
        }
    }
}
