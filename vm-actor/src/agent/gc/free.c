/* Lists the pages that the kernel has free, so that a migration need not send them. */
#define _GNU_SOURCE
#include "internal.h"

#include "../poll.h"

#include <fcntl.h>
#include <linux/kernel-page-flags.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { BATCH_PAGES = 4096, MIN_RUN_PAGES = 4, MAX_RUNS = 65536 };

/* A kernel that fills free pages with a pattern checks it later. */
static bool poisons_pages(void) {
    char line[4096] = "";
    int fd = open("/proc/cmdline", O_RDONLY | O_CLOEXEC);
    bool known = fd >= 0 && read(fd, line, sizeof line - 1) >= 0;
    close(fd);
    return !known || strstr(line, "page_poison") || strstr(line, "page-poison");
}

/* The kernel reads a page's neighbours without a lock to find this flag, so any sign of a user overrules it. */
static bool is_free(uint64_t flags) {
    /* On the first page of a free block, KPF_UPTODATE means that the balloon has reported it. */
    return (flags & UINT32_MAX & ~(1u << KPF_UPTODATE)) == 1u << KPF_BUDDY;
}

bool free_pages_list(int64_t deadline) {
    static uint64_t flags[BATCH_PAGES];
    int fd = poisons_pages() ? -1 : open("/proc/kpageflags", O_RDONLY | O_CLOEXEC);
    uint32_t run[2] = {0, 0};
    uint64_t page = 0;
    int runs = 0;
    for (ssize_t bytes; page < UINT32_MAX - BATCH_PAGES && now_ms() < deadline && (bytes = read(fd, flags, sizeof flags)) > 0;) {
        for (size_t i = 0; i < (size_t)bytes / sizeof *flags; i++, page++) {
            if (is_free(flags[i])) {
                run[0] = run[1]++ ? run[0] : (uint32_t)page;
                continue;
            }
            if (run[1] >= MIN_RUN_PAGES && runs++ < MAX_RUNS - 1) {
                fwrite(run, sizeof run, 1, stdout);
            }
            run[1] = 0;
        }
    }
    if (run[1] >= MIN_RUN_PAGES) {
        fwrite(run, sizeof run, 1, stdout);
    }
    return fd >= 0 && fflush(stdout) == 0;
}
