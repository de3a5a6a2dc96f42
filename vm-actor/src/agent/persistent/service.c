/* The memory service: a process that keeps the host informed and answers the library. It never waits for a client. */
#define _GNU_SOURCE
#include "internal.h"

#include "../poll.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

enum { TICK_MS = 1000, DISCARD_TICKS = 10, ENTRIES_PER_TICK = 1000, MAX_CLIENTS = 64 };

/* Programs get SIGTERM together with the service, and may still write. Busybox init sends SIGKILL after one second. */
enum { STOP_GRACE_MS = 500, STOP_TICK_MS = 50 };

enum { SIGNALS, MOUNTS, LISTENER, CLIENTS, SLOTS = CLIENTS + MAX_CLIENTS };

static struct pollfd slots[SLOTS];
static int root;
static struct usage usage;
static struct persistent_status status;
static bool freed; /* whether blocks may have become free since the last discard */

static int update_space(void) {
    uint64_t before = status.used_bytes;
    int error = space_update(root, usage.overhead_bytes, &status);
    freed = freed || status.used_bytes < before;
    return error;
}

static int scan(void) {
    struct usage before = usage;
    usage = files_scan(root);
    /* A replaced or short-lived file frees blocks without lowering the usage. */
    freed = freed || (usage.directory_times != before.directory_times && usage.entries <= before.entries);
    return update_space();
}

static int report(void) {
    int error = scan();
    error = error != 0 ? error : ranges_reconcile(root);
    return error != 0 ? error : files_report(status.used_bytes);
}

static int discard(void) {
    int error = space_discard(root);
    freed = error != 0;
    return error;
}

static int synchronize(void) {
    return syncfs(root) < 0 ? errno : report();
}

/* Keeps deleted data out of the next save. */
static int prepare_save(void) {
    int error = synchronize();
    if (freed) {
        discard();
    }
    return error;
}

/* Returns the number of journal commits, which grows with every change of metadata, or -1 if it is unknown. */
static long count_commits(void) {
    char text[32] = "";
    int fd = open("/proc/fs/jbd2/pmem0-8/info", O_RDONLY | O_CLOEXEC);
    ssize_t n = read(fd, text, sizeof text - 1);
    close(fd);
    return n > 0 ? atol(text) : -1;
}

static void tick(void) {
    static long reported_commits = -1;
    static uint64_t ticks;
    long commits = count_commits();
    bool may_scan = ticks++ % (1 + usage.entries / ENTRIES_PER_TICK) == 0;
    if (may_scan && (commits < 0 || commits != reported_commits)) {
        reported_commits = report() == 0 ? commits : -1;
    } else {
        update_space();
    }
    if (freed && ticks % DISCARD_TICKS == 0) {
        discard();
    }
}

/* Lists the regions with their labels. Of other users' regions, a user sees only the files in the top directory. */
static int list_for(uid_t user, struct table *table) {
    int error = report();
    error = error != 0 ? error : control_list(table);
    size_t visible = 0;
    for (size_t i = 0; error == 0 && i < table->count; i++) {
        struct persistent_region region = table->regions[i];
        if (region.address != 0) {
            snprintf(region.name, sizeof region.name, "%.*s@0x%lx", PERSISTENT_MAX_NAME, table->regions[i].name, region.address);
        }
        if (user == 0 || user == region.uid || (region.address == 0 && strchr(region.name, '/') == NULL)) {
            table->regions[visible++] = region;
        }
    }
    table->count = visible;
    return error;
}

static int perform(const struct persistent_request *request, const struct ucred *peer, struct iovec *payload) {
    static struct table table;
    int error;
    switch (request->operation) {
    case ASK_STATUS:
        *payload = (struct iovec){&status, sizeof status};
        return scan();
    case ASK_LIST:
        error = list_for(peer->uid, &table);
        *payload = (struct iovec){table.regions, table.count * sizeof *table.regions};
        return error;
    case ASK_REPORT:
        return report();
    case ASK_SYNC:
        return synchronize();
    case ASK_SAVE:
        error = prepare_save();
        return error != 0 ? error : control_ask(HOST_SAVE, NULL, 0);
    case ASK_COMPACT:
        error = report();
        error = error != 0 ? error : control_ask(HOST_COMPACT, NULL, 0);
        return error != 0 ? error : discard();
    case ASK_NEW_RANGE:
        return ranges_prepare(root, peer->uid);
    case ASK_UNUSED:
        return ranges_require_unused(root, peer->pid, request);
    default:
        return ENOSYS;
    }
}

/* The request must arrive in one piece. The whole response fits into the socket's buffer. */
static void answer(int client) {
    struct persistent_request request;
    struct ucred peer;
    socklen_t length = sizeof peer;
    if (read(client, &request, sizeof request) == sizeof request && getsockopt(client, SOL_SOCKET, SO_PEERCRED, &peer, &length) == 0) {
        struct persistent_response response;
        struct iovec parts[2] = {{&response, sizeof response}};
        response.error = (uint32_t)perform(&request, &peer, &parts[1]);
        response.length = (uint32_t)parts[1].iov_len;
        setsockopt(client, SOL_SOCKET, SO_SNDBUFFORCE, &(int){sizeof(struct table)}, sizeof(int));
        sendmsg(client, &(struct msghdr){.msg_iov = parts, .msg_iovlen = 2}, MSG_NOSIGNAL);
    }
}

static void serve_clients(void) {
    static size_t accepted;
    for (struct pollfd *client = slots + CLIENTS; client < slots + SLOTS; client++) {
        if (client->revents != 0) {
            answer(client->fd);
            close(client->fd);
            client->fd = -1;
        }
    }
    if (slots[LISTENER].revents != 0) {
        /* A client that is still silent when its slot comes around again is dropped. */
        struct pollfd *slot = &slots[CLIENTS + accepted++ % MAX_CLIENTS];
        close(slot->fd);
        slot->fd = accept4(slots[LISTENER].fd, NULL, NULL, SOCK_NONBLOCK);
    }
}

static int open_slots(bool supervised) {
    const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = PERSISTENT_SOCKET};
    sigset_t signals;
    for (size_t i = 0; i < SLOTS; i++) {
        slots[i] = (struct pollfd){.fd = -1, .events = POLLIN};
    }
    sigfillset(&signals);
    sigprocmask(SIG_SETMASK, &signals, NULL);
    sigemptyset(&signals);
    sigaddset(&signals, supervised ? SIGUSR1 : SIGTERM);
    slots[SIGNALS].fd = signalfd(-1, &signals, 0);
    slots[MOUNTS] = (struct pollfd){.fd = open("/proc/self/mounts", O_RDONLY), .events = POLLPRI};
    setup_follow_run();
    int listener = slots[LISTENER].fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    bool listens = fchdir(setup_open(PERSISTENT_TOOLS)) == 0 && (unlink(PERSISTENT_SOCKET) == 0 || errno == ENOENT)
        && bind(listener, &address, sizeof address) == 0 && chmod(PERSISTENT_SOCKET, 0666) == 0 && listen(listener, SOMAXCONN) == 0;
    return listens ? 0 : errno;
}

static int start(bool supervised, bool restarted) {
    root = setup_is_mounted() ? setup_open(PERSISTENT_DIRECTORY) : -1;
    int error = root < 0 ? ENODEV : control_open();
    error = error != 0 ? error : scan();
    if (error == 0 && !restarted) {
        ranges_clean(root);
    }
    freed = restarted || status.state == PERSISTENT_UNCLEAN;
    return error != 0 ? error : open_slots(supervised);
}

/* Handles events until a point in time. Returns false at once when the stop signal arrives. */
static bool serve_until(int64_t end_ms) {
    for (int64_t left; (left = end_ms - now_ms()) > 0;) {
        if (poll(slots, SLOTS, (int)left) <= 0) {
            continue;
        }
        if (slots[SIGNALS].revents != 0) {
            slots[SIGNALS].fd = -1;
            return false;
        }
        if (slots[MOUNTS].revents != 0) {
            setup_follow_run();
        }
        serve_clients();
    }
    return true;
}

_Noreturn void service_run(int ready, bool supervised, bool restarted) {
    int error = start(supervised, restarted);
    if (write(ready, &error, sizeof error) < 0 || error != 0 || control_settle() != 0) {
        _exit(1);
    }
    if (restarted) {
        ioctl(root, FITHAW, 0); /* The previous service may have been killed during a discard. */
    }
    do {
        tick();
    } while (serve_until(now_ms() + TICK_MS));
    int64_t grace_end_ms = now_ms() + STOP_GRACE_MS;
    prepare_save();
    /* Not every init unmounts file systems that it did not mount. */
    if (!supervised && setup_is_mounted()) {
        serve_until(grace_end_ms);
        while (!setup_make_read_only()) {
            serve_until(now_ms() + STOP_TICK_MS);
        }
        report();
    }
    _exit(0);
}
