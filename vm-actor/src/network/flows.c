/*
 * An LD_PRELOAD library for passt and QEMU, which turn a guest's packets into sockets of the host. It limits the entries that one
 * such process creates in the host's connection-tracking table, whose size is in STARDUST_CONNTRACK_MAX. A firewall rule would need
 * root, and could not tell these processes apart.
 *
 * A flow is a socket and a destination. It holds a slot until the kernel would have forgotten it. An open TCP connection outlasts
 * its slot, so outgoing connections are counted too. Both programs use the network from one thread at a time, and only IPv4.
 * passt's seccomp filter allows no further system calls.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { RECENT_SHARE = 4, OPEN_SHARE = 16, MAX_SLOTS = 1 << 20, MAX_FDS = 1 << 20, PROBES = 64, FLOW_SECONDS = 120 };

struct slot {
    uint32_t flow, expires;
};

static struct slot *slots;
static size_t slot_count, connections, max_connections;
static uint64_t seed;

static struct descriptor {
    uint32_t generation; /* Counts its sockets, because a new socket has another source port. */
    bool stream, counted;
} *descriptors;

static struct descriptor *descriptor(int fd) {
    return slots && fd >= 0 && fd < MAX_FDS ? &descriptors[fd] : NULL;
}

static bool is_limited(const struct sockaddr *to, socklen_t length) {
    return slots && to && length >= sizeof(struct sockaddr_in) && to->sa_family == AF_INET;
}

__attribute__((constructor)) static void configure(void) {
    const char *text = getenv("STARDUST_CONNTRACK_MAX");
    size_t entries = text ? strtoul(text, NULL, 10) : 0;
    if (entries < OPEN_SHARE) return;
    if (entries > (size_t)MAX_SLOTS * RECENT_SHARE) entries = (size_t)MAX_SLOTS * RECENT_SHARE;
    slot_count = entries / RECENT_SHARE;
    max_connections = entries / OPEN_SHARE;
    descriptors = calloc(MAX_FDS, sizeof *descriptors);
    if (descriptors && getentropy(&seed, sizeof seed) == 0) slots = calloc(slot_count, sizeof *slots);
    /* The loader ignores a library that it cannot load, so the node asks for this confirmation. */
    if (slots && getenv("STARDUST_CONFIRM")) syscall(SYS_write, STDOUT_FILENO, "flows-limited\n", 14);
}

static uint64_t mix(uint64_t value) {
    __uint128_t product = (__uint128_t)(value ^ seed) * 0x9e3779b97f4a7c15;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

static bool admit(int fd, const void *address, socklen_t length) {
    const struct sockaddr_in *to = address;
    if (!is_limited(address, length)) return true;
    if (!descriptor(fd)) return false;
    uint64_t source = mix((uint64_t)descriptors[fd].generation << 32 | (uint32_t)fd);
    uint64_t hash = mix(mix(source ^ ((uint64_t)to->sin_addr.s_addr << 16 | to->sin_port)));
    uint32_t flow = hash >> 32;
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC_COARSE, &now); /* The vDSO serves this clock with every clock source. */
    struct slot *chosen = NULL;
    for (size_t i = 0; i < PROBES; i++) {
        struct slot *slot = &slots[((uint32_t)hash + i) % slot_count];
        if (slot->flow == flow) {
            chosen = slot;
            break;
        }
        if (!chosen && slot->expires <= now.tv_sec) chosen = slot;
    }
    if (chosen) *chosen = (struct slot){flow, now.tv_sec + FLOW_SECONDS};
    return chosen;
}

int socket(int domain, int type, int protocol) {
    int fd = syscall(SYS_socket, domain, type, protocol);
    struct descriptor *own = descriptor(fd);
    if (own) {
        own->generation++;
        own->stream = (type & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) == SOCK_STREAM;
    }
    return fd;
}

/* Connecting a datagram socket creates no entry, and some versions of passt do not expect it to fail. */
int connect(int fd, const struct sockaddr *to, socklen_t length) {
    struct descriptor *own = descriptor(fd);
    if (is_limited(to, length) && (!own || (own->stream && !own->counted))) {
        if (!own || connections >= max_connections || !admit(fd, to, length)) {
            errno = ECONNREFUSED;
            return -1;
        }
        own->counted = true;
        connections++;
    }
    return syscall(SYS_connect, fd, to, length);
}

int close(int fd) {
    struct descriptor *own = descriptor(fd);
    if (own && own->counted) {
        own->counted = false;
        connections--;
    }
    return syscall(SYS_close, fd);
}

/* A dropped datagram counts as sent. After an error, the caller would close the socket, with its other flows. */
ssize_t sendto(int fd, const void *bytes, size_t count, int flags, const struct sockaddr *to, socklen_t length) {
    return admit(fd, to, length) ? syscall(SYS_sendto, fd, bytes, count, flags, to, length) : (ssize_t)count;
}

int sendmmsg(int fd, struct mmsghdr *messages, unsigned count, int flags) {
    unsigned admitted = 0;
    while (admitted < count && admit(fd, messages[admitted].msg_hdr.msg_name, messages[admitted].msg_hdr.msg_namelen)) admitted++;
    if (admitted > 0 || count == 0) return syscall(SYS_sendmmsg, fd, messages, admitted, flags);
    messages->msg_len = 0;
    return 1;
}
