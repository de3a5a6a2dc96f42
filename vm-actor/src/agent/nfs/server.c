/* Starts the kernel's NFS server, and answers its questions about exports. The router decides who can connect. */
#define _GNU_SOURCE
#include "nfs.h"

#include "../folders.h"
#include "../sysfs.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/nfsd/export.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

#define CONTROL "/proc/fs/nfsd"
#define PIPES "/run/rpc_pipefs"

enum { LINE_BYTES = 8192, CACHE_S = 24 * 3600, NOBODY = 65534 };

/* Writes are synchronous, and root is not mapped to another user. */
enum { FLAGS = NFSEXP_FSID | NFSEXP_NOSUBTREECHECK };

/* The index is the fsid, so file handles stay valid on another host. */
static const char *const exports[] = {NFS_ROOT, NFS_ROOT NFS_VOLUME};
enum { EXPORTS = sizeof exports / sizeof *exports };

/* The grace period must outlast a lease and a client's reconnection. It ends early once all clients have returned. */
static const char *const settings[][2] = {
    {"versions", "-3 +4 -4.0\n"}, {"nfsv4leasetime", "20\n"}, {"nfsv4gracetime", "30\n"},
    {"max_block_size", "524288\n"}, {"portlist", "tcp 2049\n"}, {"threads", "8\n"},
};

/* A response is the request, an expiry time, and a value. Without a value it is negative. */
typedef void answer(const char *request, char *value, size_t bytes);

static void client_domain(const char *request, char *value, size_t bytes) {
    (void)request;
    snprintf(value, bytes, "*");
}

static void export_options(const char *request, char *value, size_t bytes) {
    for (int fsid = 0; fsid < EXPORTS; fsid++) {
        if (strncmp(request, "* ", 2) == 0 && strcmp(request + 2, exports[fsid]) == 0) {
            snprintf(value, bytes, "%d %d %d %d", FLAGS, NOBODY, NOBODY, fsid);
        }
    }
}

static void export_path(const char *request, char *value, size_t bytes) {
    for (int fsid = 0; fsid < EXPORTS; fsid++) {
        char key[32];
        snprintf(key, sizeof key, "* 1 \\x%02x000000", fsid);
        if (strcmp(request, key) == 0) {
            snprintf(value, bytes, "%s", exports[fsid]);
        }
    }
}

static const struct cache {
    const char *channel;
    answer *answer;
} caches[] = {
    {"/proc/net/rpc/auth.unix.ip/channel", client_domain},
    {"/proc/net/rpc/nfsd.export/channel", export_options},
    {"/proc/net/rpc/nfsd.fh/channel", export_path},
};
enum { CACHES = sizeof caches / sizeof *caches };

static void respond(int channel, const struct cache *cache) {
    char line[LINE_BYTES];
    char value[64] = "";
    ssize_t n = read(channel, line, sizeof line - 2 * sizeof value);
    if (n <= 0) {
        return;
    }
    line[--n] = 0;
    cache->answer(line, value, sizeof value);
    n += snprintf(line + n, 2 * sizeof value, " %lld %s\n", (long long)time(NULL) + CACHE_S, value);
    if (write(channel, line, (size_t)n) < 0) {
        fprintf(stderr, "cannot write to %s: %m\n", cache->channel);
    }
}

static int failed(const char *what) {
    fprintf(stderr, "cannot start the file server: %s: %m\n", what);
    return 1;
}

int nfs_serve(void) {
    if (mount("nfsd", CONTROL, "nfsd", 0, NULL) < 0) {
        fputs("cannot start the file server: the default kernel has no NFS server (nfsd). Choose one that has it with"
              " 'stardust kernel set-default', remove this VM, and deploy again\n", stderr);
        return 1;
    }
    if (!folders_make(PIPES) || mount("sunrpc", PIPES, "rpc_pipefs", 0, NULL) < 0) {
        return failed(PIPES);
    }
    int lock = open(NFS_ROOT NFS_LOCK, O_WRONLY | O_CREAT, 0600);
    if (lock < 0 || close(lock) < 0) {
        return failed(NFS_ROOT NFS_LOCK);
    }
    sigset_t ends;
    sigemptyset(&ends);
    sigaddset(&ends, SIGTERM);
    sigaddset(&ends, SIGCHLD);
    sigprocmask(SIG_BLOCK, &ends, NULL);
    pid_t tracker = fork();
    if (tracker == 0) {
        nfs_track_clients(PIPES);
    }
    struct pollfd sources[CACHES + 1] = {[CACHES] = {.fd = signalfd(-1, &ends, 0), .events = POLLIN}};
    if (tracker < 0 || sources[CACHES].fd < 0) {
        return failed("starting a process");
    }
    for (int i = 0; i < CACHES; i++) {
        sources[i] = (struct pollfd){.fd = open(caches[i].channel, O_RDWR), .events = POLLIN};
        if (sources[i].fd < 0) {
            return failed(caches[i].channel);
        }
    }
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        if (!sysfs_write(settings[i][1], CONTROL "/%s", settings[i][0])) {
            return failed(settings[i][0]);
        }
    }
    puts("serving the volume");
    fflush(stdout);
    while (sources[CACHES].revents == 0) {
        for (int i = 0, ready = poll(sources, CACHES + 1, -1); ready > 0 && i < CACHES; i++) {
            if (sources[i].revents != 0) {
                respond(sources[i].fd, &caches[i]);
            }
        }
    }
    struct signalfd_siginfo signal;
    bool asked = read(sources[CACHES].fd, &signal, sizeof signal) > 0 && signal.ssi_signo == SIGTERM;
    sysfs_write("0\n", CONTROL "/threads"); /* The volume cannot be unmounted while it is exported. */
    kill(tracker, SIGKILL);
    return asked ? 0 : 1;
}
