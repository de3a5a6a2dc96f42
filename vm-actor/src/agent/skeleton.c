#define _GNU_SOURCE
#include "skeleton.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static void report(int result, const char *path) {
    if (result < 0 && errno != EEXIST && errno != EROFS && errno != ENOENT) {
        dprintf(2, "stardust-agent: cannot create %s: %m\n", path);
    }
}

void skeleton_create(const char *root) {
    int directory = open(root, O_PATH | O_DIRECTORY | O_CLOEXEC);
    mode_t mask = umask(0);
    report(mkdirat(directory, "etc", 0755), "/etc");
    report(mkdirat(directory, "tmp", 01777), "/tmp");
    report(symlinkat("/proc/mounts", directory, "etc/mtab"), "/etc/mtab");
    umask(mask);
    close(directory);
}
