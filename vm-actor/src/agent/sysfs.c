#define _GNU_SOURCE
#include "sysfs.h"

#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static int open_formatted(int flags, const char *format, va_list arguments) {
    char path[PATH_MAX];
    vsnprintf(path, sizeof path, format, arguments);
    return open(path, flags | O_CLOEXEC);
}

const char *sysfs_read(const char *format, ...) {
    static char line[PATH_MAX];
    va_list arguments;
    va_start(arguments, format);
    int fd = open_formatted(O_RDONLY, format, arguments);
    va_end(arguments);
    ssize_t n = fd < 0 ? 0 : read(fd, line, sizeof line - 1);
    if (fd >= 0) {
        close(fd);
    }
    line[n > 0 ? n : 0] = 0;
    line[strcspn(line, "\n")] = 0;
    return line;
}

bool sysfs_write(const char *value, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    int fd = open_formatted(O_WRONLY, format, arguments);
    va_end(arguments);
    bool written = fd >= 0 && write(fd, value, strlen(value)) >= 0;
    if (fd >= 0) {
        close(fd);
    }
    return written;
}
