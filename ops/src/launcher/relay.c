/*
 * Serves the resident JVM while it runs this process's command. This process does all reads and writes on the standard streams
 * itself, so job control applies to them, and nothing uses the streams after it has exited.
 */
#define _GNU_SOURCE
#include "launcher.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

/* The first three are also descriptors. LauncherConnection.java has the same numbers. */
enum type { INPUT, OUTPUT, ERRORS, PING, TRAP, NOTE, EXIT, DECLINE, SIGNAL, COMMAND };
enum { MAX_BYTES = 64 << 10, ACCEPT_MS = 1000, SIGNAL_MS = 5000 };

struct frame {
    uint32_t type, value, length;
    char bytes[MAX_BYTES];
};

static int connection;
static bool accepted;
static bool trapped;
static char *note;
static int unconfirmed_signal;

static bool send_all(const void *bytes, size_t length, int flags) {
    for (size_t sent = 0; sent < length;) {
        ssize_t n = send(connection, (const char *)bytes + sent, length - sent, flags | MSG_NOSIGNAL);
        if (n < 0) {
            return false;
        }
        sent += (size_t)n;
    }
    return true;
}

static bool send_frame(enum type type, uint32_t value, const void *bytes, size_t length) {
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    uint32_t header[] = {htonl(type), htonl(value), htonl((uint32_t)length)};
    int flags = type == COMMAND ? MSG_DONTWAIT : 0; /* A command that overflows the socket's buffer gets a plain JVM. */
    pthread_mutex_lock(&lock);
    bool sent = send_all(header, sizeof header, flags) && send_all(bytes, length, flags);
    pthread_mutex_unlock(&lock);
    return sent;
}

static bool receive_all(void *bytes, size_t length) {
    for (size_t received = 0; received < length;) {
        ssize_t n = read(connection, (char *)bytes + received, length - received);
        if (n <= 0) {
            return false;
        }
        received += (size_t)n;
    }
    return true;
}

static bool receive_frame(struct frame *frame) {
    uint32_t header[3];
    if (!receive_all(header, sizeof header)) {
        return false;
    }
    frame->type = ntohl(header[0]);
    frame->value = ntohl(header[1]);
    frame->length = ntohl(header[2]);
    return frame->length <= MAX_BYTES && receive_all(frame->bytes, frame->length);
}

static void put_texts(FILE *out, char **texts) {
    for (; *texts != NULL; texts++) {
        fwrite(*texts, 1, strlen(*texts) + 1, out);
    }
}

static bool send_command(const char *secret, char **arguments) {
    char *bytes;
    size_t length;
    char *directory = getcwd(NULL, 0);
    FILE *out = open_memstream(&bytes, &length);
    if (directory == NULL || out == NULL || access(directory, X_OK) < 0) {
        return false;
    }
    fwrite(secret, 1, SECRET_BYTES, out);
    fprintf(out, "%d%d%d%c%s%c", isatty(0), isatty(1), isatty(2), 0, directory, 0);
    put_texts(out, arguments);
    put_texts(out, environ);
    uint32_t count = 0;
    while (arguments[count] != NULL) {
        count++;
    }
    return fclose(out) == 0 && send_frame(COMMAND, count, bytes, length);
}

/* Runs on its own thread, because a blocked stream must not delay signals or the other streams. */
static void *transfer(void *argument) {
    struct frame *frame = argument;
    ssize_t n = frame->type == INPUT ? read(INPUT, frame->bytes, frame->value < MAX_BYTES ? frame->value : MAX_BYTES) : 0;
    for (size_t written = 0; n >= 0 && written < frame->length; written += (size_t)n) {
        n = write((int)frame->type, frame->bytes + written, frame->length - written);
    }
    if (n < 0) {
        const char *error = strerror(errno);
        send_frame(frame->type, 1, error, strlen(error));
    } else {
        send_frame(frame->type, 0, frame->bytes, frame->type == INPUT ? (size_t)n : 0);
    }
    free(frame);
    return NULL;
}

/* Takes ownership of the frame. */
static void serve(struct frame *frame) {
    if (frame->type <= ERRORS) {
        pthread_t thread;
        if (pthread_create(&thread, NULL, transfer, frame) == 0) {
            pthread_detach(thread);
        } else {
            transfer(frame);
        }
        return;
    }
    if (frame->type == EXIT) {
        _exit((int)frame->value);
    } else if (frame->type == TRAP) {
        trapped = frame->value != 0;
    } else if (frame->type == NOTE) {
        free(note);
        note = strndup(frame->bytes, frame->length);
    }
    if (frame->type == SIGNAL) {
        unconfirmed_signal = 0;
    } else {
        send_frame(frame->type, 0, NULL, 0);
    }
    free(frame);
}

/* Like a JVM, this exits with 128 plus the signal's number unless the command handles the signal. */
static void on_signal(int number) {
    if (!trapped) {
        dprintf(ERRORS, "%s", note == NULL ? "" : note);
        _exit(128 + number);
    }
    unconfirmed_signal = number;
    send_frame(SIGNAL, (uint32_t)number, NULL, 0);
}

/* Returns a descriptor for the signals that the caller does not ignore, as nohup does. */
static int take_signals(sigset_t *before) {
    static const int numbers[] = {SIGHUP, SIGINT, SIGTERM};
    sigset_t taken;
    sigemptyset(&taken);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        struct sigaction action;
        if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN) {
            sigaddset(&taken, numbers[i]);
        }
    }
    int signals = signalfd(-1, &taken, SFD_CLOEXEC);
    sigaddset(&taken, SIGPIPE);
    sigaddset(&taken, SIGXFSZ);
    sigaddset(&taken, SIGQUIT); /* A JVM survives these three. */
    sigprocmask(SIG_BLOCK, &taken, before);
    return signals;
}

/* Returns whether the command may run again in a plain JVM. */
static bool serve_all(int signals) {
    while (true) {
        struct pollfd sources[] = {{.fd = signals, .events = POLLIN}, {.fd = connection, .events = POLLIN}};
        struct signalfd_siginfo signal;
        if (poll(sources, 2, !accepted ? ACCEPT_MS : unconfirmed_signal != 0 ? SIGNAL_MS : -1) <= 0) {
            return !accepted;
        }
        if (sources[0].revents != 0 && read(signals, &signal, sizeof signal) > 0) {
            on_signal((int)signal.ssi_signo);
            continue;
        }
        struct frame *frame = malloc(sizeof *frame);
        if (frame == NULL || !receive_frame(frame)) {
            return !accepted;
        }
        if (frame->type == DECLINE) {
            return true;
        }
        accepted = true; /* The JVM starts the command only after the response to its first ping. */
        serve(frame);
    }
}

void relay(int socket, const char secret[SECRET_BYTES], char **arguments) {
    connection = socket;
    sigset_t before;
    int signals = take_signals(&before);
    if (signals >= 0 && send_command(secret, arguments) && !serve_all(signals)) {
        dprintf(ERRORS, "stardust: the resident JVM stopped during the command. Check 'stardust events' before you repeat it\n");
        /* These commands leave all other exit codes to the guest. */
        const char *name = *arguments == NULL ? "" : *arguments;
        bool guest = strcmp(name, "run") == 0 || strcmp(name, "exec") == 0 || strcmp(name, "attach") == 0;
        _exit(unconfirmed_signal != 0 ? 128 + unconfirmed_signal : guest ? 125 : 1);
    }
    sigprocmask(SIG_SETMASK, &before, NULL);
}
