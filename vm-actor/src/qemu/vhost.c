/*
 * Corrects the guest memory that QEMU gives to a vhost-user backend such as virtiofsd (QEMU's docs/interop/vhost-user.rst).
 *
 * The backend maps the RAM's file itself, so it needs the true offset of each virtio-mem region. It also writes wherever the guest
 * asks it to. In place of a closed region it therefore gets one page of the boot RAM, and the true request follows when the region opens.
 */
#define _GNU_SOURCE
#include "vhost.h"

#include <errno.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { SET_MEM_TABLE = 5, ADD_MEM_REG = 37, REM_MEM_REG = 38, NEEDS_REPLY = 8, MAX_REGIONS = 8, PAGE_BYTES = 4096 };

/* A machine has fewer slots for devices. */
enum { MAX_BACKENDS = 64 };

/* No guest memory and no mapping of QEMU has this address. */
static const uint64_t UNUSED_ADDRESS = 1ULL << 56;

/* The start of each request. A reply ends here. */
struct __attribute__((packed)) header {
    uint32_t request, flags, size;
    uint64_t value;
};

struct __attribute__((packed)) region {
    uint64_t guest_address, size, qemu_address, file_offset;
};

struct __attribute__((packed)) request {
    struct header header;
    struct region regions[MAX_REGIONS];
};

/* A backend's last request with a closed region. Its descriptors are those of memory backends, which QEMU keeps open. */
struct withheld {
    int socket;
    ino_t inode; /* 0 for a free entry */
    struct request request;
    size_t bytes, control_bytes;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(MAX_REGIONS * sizeof(int))];
};

static struct withheld backends[MAX_BACKENDS];
static uint64_t ram_address, regions_offset, regions_end;
static bool closed;

void vhost_set_ram(const char *ram, size_t boot_bytes, size_t ram_bytes) {
    ram_address = (uintptr_t)ram;
    regions_offset = boot_bytes;
    regions_end = ram_bytes;
}

void vhost_close_regions(void) {
    closed = true;
}

static ino_t inode_of(int socket) {
    struct stat file;
    return fstat(socket, &file) == 0 && S_ISSOCK(file.st_mode) ? file.st_ino : 0;
}

/* QEMU closes the socket of a removed device, and reuses its number. */
static bool is_connected(const struct withheld *backend) {
    return backend->inode != 0 && backend->inode == inode_of(backend->socket);
}

/* Returns the socket's entry, or else a free entry, or else NULL. */
static struct withheld *entry_for(int socket) {
    struct withheld *unused = NULL;
    for (struct withheld *backend = backends; backend < backends + MAX_BACKENDS; backend++) {
        if (!is_connected(backend)) {
            backend->inode = 0;
            unused = unused ? unused : backend;
        } else if (backend->socket == socket) {
            return backend;
        }
    }
    return unused;
}

/* Records the request for vhost_open_regions(). Returns false and sets errno on failure. */
static bool withhold(int socket, const struct request *request, const struct msghdr *message) {
    struct withheld *backend = entry_for(socket);
    if (!backend || message->msg_controllen > sizeof backend->control) {
        errno = ENOBUFS;
        return false;
    }
    backend->inode = 0;
    if (request->header.request != REM_MEM_REG) {
        backend->socket = socket;
        backend->inode = inode_of(socket);
        backend->request = *request;
        backend->bytes = message->msg_iov->iov_len;
        backend->control_bytes = message->msg_controllen;
        memcpy(backend->control, message->msg_control, message->msg_controllen);
    }
    return true;
}

/* A table must stay sorted, and is later replaced as a whole. A single region stays mapped, so it must not overlap the true one. */
static struct region substitute(struct region region, uint32_t request) {
    uint64_t guest_address = request == SET_MEM_TABLE ? region.guest_address : UNUSED_ADDRESS;
    return (struct region){.guest_address = guest_address, .size = PAGE_BYTES, .qemu_address = UNUSED_ADDRESS, .file_offset = 0};
}

static bool is_virtio_mem(struct region region) {
    uint64_t offset = region.qemu_address - ram_address;
    return offset >= regions_offset && offset < regions_end;
}

/* Copies a message that describes guest memory, and returns the number of its regions. Returns 0 for any other message. */
static size_t parse(const struct msghdr *message, struct request *request) {
    size_t bytes = message->msg_iovlen == 1 ? message->msg_iov->iov_len : 0;
    if (bytes <= sizeof request->header || bytes > sizeof *request) return 0;
    memcpy(request, message->msg_iov->iov_base, bytes);
    uint32_t kind = request->header.request;
    /* Only vhost-user sends descriptors. A removal has none, so it is recognized by its length. */
    bool adds = message->msg_controllen && (kind == SET_MEM_TABLE || kind == ADD_MEM_REG);
    bool removes = kind == REM_MEM_REG && bytes == sizeof request->header + sizeof(struct region);
    return adds || removes ? (bytes - sizeof request->header) / sizeof(struct region) : 0;
}

ssize_t vhost_send(int socket, const struct msghdr *message, int flags) {
    struct request request;
    size_t count = parse(message, &request);
    bool has_virtio_mem = false;
    for (size_t i = 0; i < count; i++) {
        if (is_virtio_mem(request.regions[i])) {
            request.regions[i].file_offset = request.regions[i].qemu_address - ram_address;
            has_virtio_mem = true;
        }
    }
    if (!has_virtio_mem) return syscall(SYS_sendmsg, socket, message, flags);
    if (closed && !withhold(socket, &request, message)) return -1;
    for (size_t i = 0; closed && i < count; i++) {
        if (is_virtio_mem(request.regions[i])) request.regions[i] = substitute(request.regions[i], request.header.request);
    }
    struct msghdr corrected = *message;
    corrected.msg_iov = &(struct iovec){&request, message->msg_iov->iov_len};
    return syscall(SYS_sendmsg, socket, &corrected, flags);
}

/* Returns whether a failed call on a non-blocking socket can now be repeated. Like QEMU, it waits for a backend without a limit. */
static bool await(int socket, short events) {
    if (errno != EAGAIN && errno != EINTR) return false;
    return poll(&(struct pollfd){.fd = socket, .events = events}, 1, -1) >= 0 || errno == EINTR;
}

static bool send_withheld(struct withheld *backend) {
    struct iovec content = {&backend->request, backend->bytes};
    struct msghdr message = {.msg_iov = &content, .msg_iovlen = 1, .msg_control = backend->control, .msg_controllen = backend->control_bytes};
    while (syscall(SYS_sendmsg, backend->socket, &message, MSG_NOSIGNAL) < 0) {
        if (!await(backend->socket, POLLOUT)) return false;
    }
    struct header reply = {0};
    for (size_t got = 0; (backend->request.header.flags & NEEDS_REPLY) && got < sizeof reply;) {
        ssize_t more = read(backend->socket, (char *)&reply + got, sizeof reply - got);
        if (more == 0 || (more < 0 && !await(backend->socket, POLLIN))) return false;
        got += more > 0 ? more : 0;
    }
    return reply.value == 0;
}

void vhost_open_regions(void) {
    closed = false;
    for (struct withheld *backend = backends; backend < backends + MAX_BACKENDS; backend++) {
        /* QEMU also continues to add memory after such a failure. */
        if (is_connected(backend) && !send_withheld(backend)) {
            fputs("cannot give added memory to a virtiofsd, which has exited or refused it: restart the VM\n", stderr);
        }
        backend->inode = 0;
    }
}
