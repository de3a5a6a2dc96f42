#define _GNU_SOURCE
#include "console.h"

#include "poll.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

/* Longer lines are split. */
enum { LINE_BYTES = 4096, WAITING_BYTES = 4 * LINE_BYTES };

static int console = -1;
/* In a container: the read end of the pipe that is the agent's own output. */
static int relay = -1;

/* The incomplete last lines of standard output and standard error. */
static struct {
    uint8_t bytes[LINE_BYTES];
    size_t length;
} lines[2];

static uint8_t waiting[WAITING_BYTES];
static size_t waiting_length;

void console_open(const char *path) {
    console = open(path, O_WRONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
}

static void relay_ready(void *context, short events) {
    (void)context;
    (void)events;
    ssize_t n = read(relay, waiting + waiting_length, WAITING_BYTES - waiting_length);
    waiting_length += n > 0 ? (size_t)n : 0;
    console_pour();
}

void console_use_socket(void) {
    int ends[2];
    console = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
    fcntl(console, F_SETFL, O_NONBLOCK);
    if (pipe2(ends, O_NONBLOCK | O_CLOEXEC) == 0) {
        relay = ends[0];
        dup2(ends[1], STDOUT_FILENO);
        close(ends[1]);
    }
    dup2(STDOUT_FILENO, STDERR_FILENO);
    console_pour();
}

static void end_line(int which) {
    memcpy(waiting + waiting_length, lines[which].bytes, lines[which].length);
    waiting_length += lines[which].length;
    lines[which].length = 0;
}

size_t console_take(bool errors, const uint8_t *bytes, size_t length) {
    int which = errors ? 1 : 0;
    size_t done = 0;
    while (done < length) {
        if (waiting_length + LINE_BYTES > WAITING_BYTES) {
            console_pour();
            if (waiting_length + LINE_BYTES > WAITING_BYTES) {
                break;
            }
        }
        uint8_t byte = bytes[done++];
        lines[which].bytes[lines[which].length++] = byte;
        if (byte == '\n' || lines[which].length == LINE_BYTES) {
            end_line(which);
        }
    }
    console_pour();
    return done;
}

void console_end(void) {
    for (int which = 0; which < 2; which++) {
        if (lines[which].length > 0 && lines[which].length < LINE_BYTES
            && waiting_length + LINE_BYTES <= WAITING_BYTES) {
            lines[which].bytes[lines[which].length++] = '\n';
            end_line(which);
        }
    }
    console_pour();
}

static void ready(void *context, short events) {
    (void)context;
    (void)events;
    console_pour();
}

void console_pour(void) {
    size_t done = 0;
    while (console >= 0 && done < waiting_length) {
        ssize_t n = write(console, waiting + done, waiting_length - done);
        if (n < 0 && errno == EAGAIN) {
            break;
        }
        if (n <= 0 && errno != EINTR) {
            unwatch(console);
            close(console);
            console = -1; /* The console is not writable, so stop using it. */
        }
        done += n > 0 ? (size_t)n : 0;
    }
    if (console < 0) {
        done = waiting_length;
    }
    memmove(waiting, waiting + done, waiting_length - done);
    waiting_length -= done;
    if (relay >= 0 && waiting_length < WAITING_BYTES) {
        watch(relay, POLLIN, relay_ready, NULL);
    } else if (relay >= 0) {
        unwatch(relay);
    }
    if (console >= 0 && waiting_length > 0) {
        watch(console, POLLOUT, ready, NULL);
    } else if (console >= 0) {
        unwatch(console);
    }
}
