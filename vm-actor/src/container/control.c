/* The worker's requests. Nothing here may wait for a disk, because fencing depends on noticing a disconnect at once. */
#include "shim.h"

#include <linux/capability.h>
#include <linux/fs.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

enum { PAUSE = 'p', RESUME = 'r', FREEZE = 'f', THAW = 't', POWER_BUTTON = 'b', STATISTICS = 's', GROW = 'g' };

/* Closing this descriptor thaws the file systems. */
static int frozen = -1;

static void respond(int worker, long result) {
    if (result < 0) {
        dprintf(worker, "error %s\n", strerror(errno));
    } else {
        dprintf(worker, "ok \n");
    }
}

static void thaw(void) {
    close(frozen);
    frozen = -1;
}

/* Runs in a child, which also thaws the file systems if the shim is killed. Writers could not be killed otherwise. */
static _Noreturn void hold_frozen(const struct container *container, int worker, int until) {
    int result = 0;
    for (int i = 0; result == 0 && i < container->disk_count; i++) {
        result = container->disks[i].read_only ? 0 : ioctl(container->disks[i].root, FIFREEZE, 0);
    }
    respond(worker, result);
    bool requested = read_all(until, &(char){0}, 1);
    for (int i = 0; i < container->disk_count; i++) {
        ioctl(container->disks[i].root, FITHAW, 0);
    }
    if (requested) {
        respond(worker, 0);
    }
    _exit(0);
}

static void freeze(const struct container *container, int worker) {
    static pid_t holder;
    int ends[2];
    if (holder > 0) {
        waitpid(holder, NULL, WNOHANG);
    }
    errno = EBUSY;
    if (frozen >= 0 || pipe2(ends, O_CLOEXEC) < 0) {
        respond(worker, -1);
        return;
    }
    frozen = ends[1];
    holder = fork();
    if (holder == 0) {
        thaw();
        hold_frozen(container, worker, ends[0]);
    } else if (holder < 0) {
        respond(worker, -1);
    }
    close(ends[0]);
}

/* A child does the work and responds. */
static void grow(const struct container *container, int worker) {
    static pid_t child;
    struct {
        uint64_t disk, size_bytes;
    } request;
    if (child > 0) {
        waitpid(child, NULL, WNOHANG);
    }
    if (!read_all(worker, &request, sizeof request) || request.disk >= (uint64_t)container->disk_count ||
        container->disks[request.disk].read_only) {
        errno = EINVAL;
        respond(worker, -1);
        return;
    }
    child = fork();
    if (child == 0) {
        int result = mounts_grow(&container->disks[request.disk], request.size_bytes);
        if (result < 0 && errno == EPERM && prctl(PR_CAPBSET_READ, CAP_SYS_RESOURCE) != 1) {
            dprintf(worker, "error the node lacks CAP_SYS_RESOURCE, which growing a mounted file system needs\n");
        } else {
            respond(worker, result);
        }
        _exit(0);
    } else if (child < 0) {
        respond(worker, -1);
    }
}

/* Uses only the freezer of cgroup v2, whose processes can still be killed. */
static bool set_paused(const struct container *container, bool paused) {
    for (int i = 0; i < container->cgroup_count; i++) {
        if (write_file(text("%s/cgroup.freeze", container->cgroups[i]), paused ? "1" : "0") == 0) {
            return true;
        }
    }
    return false;
}

static void report_statistics(const struct container *container, int worker) {
    char all[16 << 10] = "ok ";
    for (int i = 0; i < container->disk_count; i++) {
        const struct traffic *traffic = container->disks[i].traffic;
        strcat(all, text("read.bytes %lu write.bytes %lu ", traffic->read_bytes, traffic->written_bytes));
    }
    for (int i = 0; i < 2 * container->cgroup_count; i++) {
        size_t length = strlen(all);
        read_file(text("%s/%s.stat", container->cgroups[i / 2], i % 2 == 0 ? "memory" : "cpu"), all + length, sizeof all - length);
    }
    for (char *end = all; (end = strchr(end, '\n')) != NULL;) {
        *end = ' ';
    }
    dprintf(worker, "%s\n", all);
}

void control_serve(const struct container *container, int worker, int nspawn_pidfd, int init_pidfd) {
    struct pollfd events[] = {{.fd = worker, .events = POLLIN}, {.fd = nspawn_pidfd, .events = POLLIN}};
    char request;
    while (poll(events, 2, -1) > 0 && events[1].revents == 0 && read_all(worker, &request, 1)) {
        if (request == PAUSE || request == RESUME) {
            dprintf(worker, set_paused(container, request == PAUSE)
                                ? "ok \n"
                                : "error the host has no cgroup v2 freezer. Mount cgroup2 at /sys/fs/cgroup/unified, or use 'stardust stop'\n");
        } else if (request == FREEZE) {
            freeze(container, worker);
        } else if (request == THAW) {
            if (!write_all(frozen, &request, 1)) {
                respond(worker, 0);
            }
            thaw();
        } else if (request == POWER_BUTTON) {
            respond(worker, syscall(SYS_pidfd_send_signal, init_pidfd, SIGPWR, NULL, 0));
        } else if (request == GROW) {
            grow(container, worker);
        } else if (request == STATISTICS) {
            report_statistics(container, worker);
        } else {
            break;
        }
    }
    thaw();
}
