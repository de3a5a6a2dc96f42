/* Carries many TCP connections to ports of the guest over the standard streams; see docs/internals/formats-agent.md. */
#define _GNU_SOURCE
#include "../little.h"
#include "internal.h"

#include <errno.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { OPEN = 1, DATA, END, CREDIT, CLOSE, REFUSED };
enum { SLOTS = 1024, HEADER = 8, MAX_DATA = 64 << 10, WINDOW = 256 << 10, BUFFER = 2 * (HEADER + MAX_DATA), EVENTS = 64 };

struct connection {
    enum { FREE, CONNECTING, CONNECTED } state;
    int fd;
    uint16_t port;
    int attempts;
    int first_error;
    uint32_t events;   /* those that epoll watches */
    uint32_t may_send; /* bytes that the client can still take */
    uint32_t owed;     /* written bytes for which the client has no credit yet */
    uint8_t *backlog;  /* the client's data that the socket has not taken; allocated only while there is some */
    size_t backlog_length;
    bool client_ended, shut_down, server_ended;
    int write_error;
};

static struct connection connections[SLOTS];
static int poller;
static uint8_t output[BUFFER];
static size_t output_length;

static _Noreturn void die(const char *why) {
    fprintf(stderr, "cannot forward connections: %s\n", why);
    exit(1);
}

/* This may block, but not for long: the client reads all output, because each connection has its own window. */
static void flush(void) {
    if (!write_fully(1, output, output_length)) {
        exit(1);
    }
    output_length = 0;
}

/* Returns space for the payload of the next frame. */
static uint8_t *payload(size_t length) {
    if (output_length + HEADER + length > BUFFER) {
        flush();
    }
    return output + output_length + HEADER;
}

static void put(const struct connection *c, int type, size_t number) {
    size_t length = type == DATA || type == REFUSED ? number : 0;
    uint8_t *header = payload(length) - HEADER;
    little_write(header, (uint64_t)type, 2);
    little_write(header + 2, (uint64_t)(c - connections), 2);
    little_write(header + 4, number, 4);
    output_length += HEADER + length;
}

static void close_socket(struct connection *c) {
    close(c->fd);
    c->fd = -1;
    c->events = 0;
}

static void reset_on_close(const struct connection *c, bool reset) {
    setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = reset}, sizeof(struct linger));
}

static void finish(struct connection *c, bool reset) {
    reset_on_close(c, reset);
    close_socket(c);
    free(c->backlog);
    put(c, CLOSE, 0);
    *c = (struct connection){0};
}

/* A socket that is not waited for leaves the set, because epoll always reports a hang-up. */
static void watch_for(struct connection *c, uint32_t events) {
    struct epoll_event event = {.events = events, .data.ptr = c};
    int change = c->events == 0 ? EPOLL_CTL_ADD : events == 0 ? EPOLL_CTL_DEL : EPOLL_CTL_MOD;
    if (events != c->events && epoll_ctl(poller, change, c->fd, &event) < 0) {
        finish(c, true);
    } else {
        c->events = events;
    }
}

static void update(struct connection *c) {
    if (c->state != CONNECTED) {
        return;
    }
    if (c->client_ended && c->backlog_length == 0 && !c->shut_down) {
        reset_on_close(c, false); /* The client's data is complete, and a reset would discard the unsent part. */
        shutdown(c->fd, SHUT_WR);
        c->shut_down = true;
    }
    if (c->server_ended && (c->shut_down || c->write_error != 0)) {
        finish(c, false);
    } else {
        watch_for(c, (!c->server_ended && c->may_send > 0 ? EPOLLIN : 0U) | (c->backlog_length > 0 ? EPOLLOUT : 0U));
    }
}

/* Returns the bytes consumed. After an error they are dropped, because the server's response may still be readable. */
static size_t write_some(struct connection *c, const uint8_t *bytes, size_t length) {
    ssize_t n = c->write_error == 0 ? send(c->fd, bytes, length, MSG_NOSIGNAL) : 0;
    if (n < 0 && errno != EAGAIN) {
        c->write_error = errno;
    }
    size_t done = c->write_error != 0 ? length : n < 0 ? 0 : (size_t)n;
    c->owed += (uint32_t)done;
    if (c->owed >= WINDOW / 4) {
        put(c, CREDIT, c->owed);
        c->owed = 0;
    }
    return done;
}

static void write_backlog(struct connection *c) {
    size_t done = write_some(c, c->backlog, c->backlog_length);
    c->backlog_length -= done;
    memmove(c->backlog, c->backlog + done, c->backlog_length);
    if (c->backlog_length == 0) {
        free(c->backlog);
        c->backlog = NULL;
    }
}

static void take_data(struct connection *c, const uint8_t *bytes, size_t length) {
    if (c->backlog_length + c->owed + length > WINDOW) {
        die("the client exceeded the flow control window");
    }
    size_t done = c->state == CONNECTED && c->backlog_length == 0 ? write_some(c, bytes, length) : 0;
    uint8_t *longer = done < length ? realloc(c->backlog, c->backlog_length + length - done) : NULL;
    if (longer != NULL) {
        memcpy(longer + c->backlog_length, bytes + done, length - done);
        c->backlog = longer;
        c->backlog_length += length - done;
    } else if (done < length) {
        finish(c, true);
    }
}

static void read_some(struct connection *c) {
    size_t most = c->may_send < MAX_DATA ? c->may_send : MAX_DATA;
    ssize_t n = read(c->fd, payload(most), most);
    if (n > 0) {
        put(c, DATA, (size_t)n);
        c->may_send -= (uint32_t)n;
    } else if (n == 0 && c->write_error != ECONNRESET) { /* Linux reports a reset only to the first call that sees it. */
        put(c, END, 0);
        c->server_ended = true;
    } else if (n == 0 || errno != EAGAIN) {
        finish(c, true);
    }
}

/* Finds the guest's address with that index: those of localhost first, then those of its other interfaces. */
static bool own_address(int index, struct sockaddr_storage *address) {
    struct addresses local = {0};
    lookup_host("localhost", &local);
    if (index < local.count) {
        *address = local.each[index];
        return true;
    }
    struct ifaddrs *all = NULL;
    int skipped = local.count;
    bool found = false;
    for (struct ifaddrs *each = getifaddrs(&all) == 0 ? all : NULL; each != NULL && !found; each = each->ifa_next) {
        int family = each->ifa_addr == NULL ? AF_UNSPEC : each->ifa_addr->sa_family;
        found = (family == AF_INET || family == AF_INET6) && strcmp(each->ifa_name, "lo") != 0 && skipped++ == index;
        if (found) {
            memcpy(address, each->ifa_addr, family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6));
        }
    }
    freeifaddrs(all);
    return found;
}

/* Tries the next addresses until an attempt is in progress. A server with a full queue must not block the other connections. */
static void connect_next(struct connection *c) {
    struct sockaddr_storage address = {0};
    while (own_address(c->attempts++, &address)) {
        *port_of(&address) = htons(c->port);
        c->fd = socket(address.ss_family, SOCK_STREAM | SOCK_NONBLOCK, 0);
        if (c->fd >= 0 && (connect(c->fd, (struct sockaddr *)&address, sizeof address) == 0 || errno == EINPROGRESS)) {
            watch_for(c, EPOLLOUT);
            return;
        }
        c->first_error = c->first_error != 0 ? c->first_error : errno;
        close_socket(c);
    }
    enum { TEXT_BYTES = 256 };
    char *text = (char *)payload(TEXT_BYTES);
    snprintf(text, TEXT_BYTES, "cannot connect to localhost:%d: %s. Check that a server listens there", c->port, strerror(c->first_error));
    put(c, REFUSED, strlen(text));
    finish(c, false);
}

static void attempt_finished(struct connection *c) {
    int error = 0;
    struct sockaddr_storage own = {0};
    getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
    getsockname(c->fd, (struct sockaddr *)&own, &(socklen_t){sizeof own});
    /* A socket connects to itself if the kernel has given it the unused port that it wants to reach. */
    error = error == 0 && *port_of(&own) == htons(c->port) ? ECONNREFUSED : error;
    /* The other two errors mean that the server has accepted the connection, and reset it. */
    if (error == 0 || error == ECONNRESET || error == EPIPE) {
        setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        reset_on_close(c, true); /* If this process is killed, the server must not take a broken upload for complete. */
        c->state = CONNECTED;
        c->write_error = error;
    } else {
        c->first_error = c->first_error != 0 ? c->first_error : error;
        close_socket(c);
        connect_next(c);
    }
}

static void socket_ready(struct connection *c, uint32_t events) {
    if (c->state == CONNECTING) {
        attempt_finished(c);
    }
    if (c->state == CONNECTED && c->backlog_length > 0) {
        write_backlog(c);
    }
    if (c->state == CONNECTED && (c->events & EPOLLIN) != 0 && (events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0) {
        read_some(c);
    }
    update(c);
}

static void handle(struct connection *c, uint64_t type, uint32_t number, const uint8_t *bytes) {
    if (type == OPEN && c->state == FREE && number <= UINT16_MAX) {
        *c = (struct connection){.state = CONNECTING, .port = (uint16_t)number, .may_send = WINDOW};
        connect_next(c);
    } else if (type < DATA || type > CLOSE) {
        die("the client sent an invalid frame");
    } else if (c->state == FREE) {
        return; /* The client had not seen the connection close. */
    } else if (type == DATA) {
        take_data(c, bytes, number);
    } else if (type == END) {
        c->client_ended = true;
    } else if (type == CREDIT) {
        c->may_send += number;
    } else {
        finish(c, true);
    }
    update(c);
}

/* Returns false at the end of the input. */
static bool read_frames(void) {
    static uint8_t input[BUFFER];
    static size_t length;
    ssize_t n = read(0, input + length, BUFFER - length);
    length += n > 0 ? (size_t)n : 0;
    size_t at = 0;
    while (length - at >= HEADER) {
        uint64_t type = little_read(input + at, 2);
        uint64_t slot = little_read(input + at + 2, 2);
        uint32_t number = little32(input + at + 4);
        size_t size = HEADER + (type == DATA ? (size_t)number : 0);
        if (slot >= SLOTS || size > HEADER + MAX_DATA) {
            die("the client sent an invalid frame");
        }
        if (size > length - at) {
            break;
        }
        handle(&connections[slot], type, number, input + at + HEADER);
        at += size;
    }
    length -= at;
    memmove(input, input + at, length);
    return n > 0;
}

int tunnel_serve(void) {
    poller = epoll_create1(0);
    if (poller < 0 || epoll_ctl(poller, EPOLL_CTL_ADD, 0, &(struct epoll_event){.events = EPOLLIN}) < 0 || !report_ready()) {
        die(strerror(errno));
    }
    for (bool open = true; open; flush()) {
        struct epoll_event events[EVENTS];
        int count = epoll_wait(poller, events, EVENTS, -1);
        bool has_input = false;
        for (int i = 0; i < count; i++) {
            if (events[i].data.ptr == NULL) {
                has_input = true;
            } else {
                socket_ready(events[i].data.ptr, events[i].events);
            }
        }
        /* Last, because a frame may reuse the slot that one of these events belongs to. */
        open = !has_input || read_frames();
    }
    return 0;
}
