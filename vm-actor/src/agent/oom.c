#define _GNU_SOURCE
#include "oom.h"

#include "container.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static unsigned long known;

/* A container's /proc/vmstat is that of the host, but its cgroup namespace starts at its own cgroup. */
static int open_counters(void) {
    const int flags = O_RDONLY | O_CLOEXEC | O_NONBLOCK;
    if (!in_container()) {
        return open("/proc/vmstat", flags);
    }
    int fd = open("/sys/fs/cgroup/memory.events", flags);
    return fd >= 0 ? fd : open("/sys/fs/cgroup/memory/memory.oom_control", flags);
}

/* /proc/vmstat and the files of both cgroup versions have the same line. The kernel counts before it sends the signal. */
static unsigned long kills(void) {
    static const char name[] = "\noom_kill ";
    char text[16 << 10];
    size_t length = 0;
    int fd = open_counters();
    for (ssize_t n; (n = read(fd, text + length, sizeof text - 1 - length)) > 0;) {
        length += (size_t)n;
    }
    if (fd >= 0) {
        close(fd);
    }
    text[length] = 0;
    const char *line = strstr(text, name);
    return line == NULL ? 0 : strtoul(line + sizeof name - 1, NULL, 10);
}

void oom_forget(void) { known = kills(); }

bool oom_explains(int status) {
    bool killed = WIFSIGNALED(status) ? WTERMSIG(status) == SIGKILL : WEXITSTATUS(status) == 128 + SIGKILL;
    return killed && kills() > known;
}
