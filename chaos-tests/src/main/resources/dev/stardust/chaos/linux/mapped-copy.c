/*
 * mapped-copy FROM TO: copies the first MiB of a DAX file so that the disk device itself reads the mapped pages.
 * mapped-copy FROM: keeps all pages of any file mapped until it is killed.
 */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { BYTES = 1 << 20, PAGE_BYTES = 4096 };

/* Reads the pages repeatedly, because the kernel unmaps a large folio when it splits it. */
static _Noreturn void hold(const char *path) {
    int fd = open(path, O_RDONLY);
    off_t size = lseek(fd, 0, SEEK_END);
    volatile const char *mapped = mmap(NULL, size, PROT_READ, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED) err(1, "cannot map %s", path);
    for (;; sleep(1)) {
        for (off_t at = 0; at < size; at += PAGE_BYTES) (void) mapped[at];
    }
}

int main(int count, char **arguments) {
    struct statx status;
    if (count == 2) hold(arguments[1]);
    if (count != 3) errx(2, "usage: mapped-copy FROM [TO]");
    if (statx(AT_FDCWD, arguments[1], 0, 0, &status) < 0) err(1, "%s", arguments[1]);
    if (!(status.stx_attributes & STATX_ATTR_DAX)) errx(1, "%s is not a DAX file", arguments[1]);
    char *mapped = mmap(NULL, BYTES, PROT_READ, MAP_SHARED, open(arguments[1], O_RDONLY), 0);
    int to = open(arguments[2], O_WRONLY | O_CREAT | O_TRUNC | O_DIRECT, 0644);
    if (mapped == MAP_FAILED || to < 0 || write(to, mapped, BYTES) != BYTES) err(1, "cannot copy %s", arguments[1]);
    return 0;
}
