/* The new pages have the content of the old ones, so the guest keeps running. */
#define _GNU_SOURCE
#include "replace.h"
#include "window.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

enum { STACK_BYTES = 64 << 10, PAGE_BYTES = 4096 };

struct replacer {
    char *window, *list;
    int listener, stop;
    pthread_t thread;
};

/* Returns false once the replacer must stop. */
static bool await_input(const struct replacer *replacer, int fd) {
    struct pollfd events[] = {{.fd = fd, .events = POLLIN}, {.fd = replacer->stop, .events = POLLIN}};
    while (poll(events, 2, -1) < 0 && errno == EINTR) {}
    return events[1].revents == 0;
}

/* Sets `file` to the descriptor that came with the message, or to -1. */
static ssize_t receive(int sender, struct replacement *range, int *file) {
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof *file)];
    struct msghdr message = {
        .msg_iov = &(struct iovec){range, sizeof *range}, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    ssize_t length = recvmsg(sender, &message, MSG_CMSG_CLOEXEC);
    *file = -1;
    if (length >= 0 && CMSG_FIRSTHDR(&message)) memcpy(file, CMSG_DATA(CMSG_FIRSTHDR(&message)), sizeof *file);
    return length;
}

/* A failed MAP_FIXED can unmap the range. The guest would then read whatever the process maps there next. */
static bool replace(const struct replacer *replacer, size_t offset, size_t bytes, int file) {
    char *at = replacer->window + offset;
    if (mmap(at, bytes, PROT_READ, MAP_FIXED | MAP_SHARED, file, 0) != MAP_FAILED) return true;
    struct window *layers = window_open(replacer->list);
    bool restored = layers && window_map(layers, replacer->window, offset, offset + bytes);
    /* At vm.max_map_count both calls fail, but leave the old mapping. msync fails only if there is a hole. */
    if (!restored && msync(at, bytes, MS_ASYNC) < 0) {
        fputs("cannot restore the DAX window after a failed mapping. Check the host's free memory, and restart the VM\n", stderr);
        _exit(1);
    }
    window_close(layers);
    return false;
}

static void replace_files(const struct replacer *replacer, int sender) {
    char name[NAME_MAX + 1] = "";
    struct ucred peer;
    size_t start, bytes;
    if (getsockopt(sender, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) < 0 || peer.gid != REPLACING_GROUP
        || !await_input(replacer, sender) || read(sender, name, NAME_MAX) <= 0 || !window_find(replacer->list, name, &start, &bytes)) {
        return;
    }
    for (bool mapped = true; mapped && await_input(replacer, sender);) {
        struct replacement range;
        int file;
        ssize_t length = receive(sender, &range, &file);
        if (length == 0) send(sender, "", 1, MSG_NOSIGNAL);
        mapped = length == sizeof range && file >= 0 && range.offset <= bytes && range.bytes <= bytes - range.offset
              && range.offset % PAGE_BYTES == 0 && replace(replacer, start + range.offset, range.bytes, file);
        close(file);
    }
}

static void *serve(void *argument) {
    const struct replacer *replacer = argument;
    for (int sender; await_input(replacer, replacer->listener) && (sender = accept4(replacer->listener, NULL, NULL, SOCK_CLOEXEC)) >= 0;) {
        replace_files(replacer, sender);
        close(sender);
    }
    return NULL;
}

static bool listen_at(int listener, const char *path) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    errno = ENAMETOOLONG;
    if (strlen(path) >= sizeof address.sun_path) return false;
    strcpy(address.sun_path, path);
    unlink(path);
    return fchmod(listener, 0600) == 0 && bind(listener, &address, sizeof address) == 0 && listen(listener, 4) == 0;
}

static bool start(struct replacer *replacer) {
    sigset_t all, before;
    pthread_attr_t small;
    pthread_attr_init(&small);
    pthread_attr_setstacksize(&small, STACK_BYTES);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    errno = pthread_create(&replacer->thread, &small, serve, replacer);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_attr_destroy(&small);
    return errno == 0;
}

static void release(struct replacer *replacer) {
    int error = errno;
    close(replacer->listener);
    close(replacer->stop);
    free(replacer->list);
    free(replacer);
    errno = error;
}

struct replacer *replacer_begin(char *window, const char *list, const char *path) {
    struct replacer *replacer = calloc(1, sizeof *replacer);
    if (!replacer) return NULL;
    replacer->window = window;
    replacer->list = strdup(list);
    replacer->listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    replacer->stop = eventfd(0, EFD_CLOEXEC);
    if (replacer->list && replacer->listener >= 0 && replacer->stop >= 0 && listen_at(replacer->listener, path) && start(replacer)) {
        return replacer;
    }
    release(replacer);
    return NULL;
}

void replacer_end(struct replacer *replacer) {
    if (!replacer) return;
    eventfd_write(replacer->stop, 1);
    pthread_join(replacer->thread, NULL);
    release(replacer);
}
