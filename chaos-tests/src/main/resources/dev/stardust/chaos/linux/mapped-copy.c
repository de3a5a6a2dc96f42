/*
 * mapped-copy FROM TO: copies the first MiB of a DAX file so that the disk device itself reads the mapped pages.
 * mapped-copy FROM: maps all pages of any file, and waits.
 */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { BYTES = 1 << 20 };

static int hold(const char *path) {
    int fd = open(path, O_RDONLY);
    if (mmap(NULL, lseek(fd, 0, SEEK_END), PROT_READ, MAP_SHARED | MAP_POPULATE, fd, 0) == MAP_FAILED) err(1, "cannot map %s", path);
    return pause();
}

int main(int count, char **arguments) {
    struct statx status;
    if (count == 2) return hold(arguments[1]);
    if (count != 3) errx(2, "usage: mapped-copy FROM [TO]");
    if (statx(AT_FDCWD, arguments[1], 0, 0, &status) < 0) err(1, "%s", arguments[1]);
    if (!(status.stx_attributes & STATX_ATTR_DAX)) errx(1, "%s is not a DAX file", arguments[1]);
    char *mapped = mmap(NULL, BYTES, PROT_READ, MAP_SHARED, open(arguments[1], O_RDONLY), 0);
    int to = open(arguments[2], O_WRONLY | O_CREAT | O_TRUNC | O_DIRECT, 0644);
    if (mapped == MAP_FAILED || to < 0 || write(to, mapped, BYTES) != BYTES) err(1, "cannot copy %s", arguments[1]);
    return 0;
}
