#include "shim.h"

#include <grp.h>
#include <stdarg.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>

/* The helpers' user is the one just below the ranges of the containers. */
enum { TEXTS = 8, TEXT_BYTES = 8192, HELPER_USER = 0x7000FFFF };

int must(long result, const char *action, ...) {
    if (result < 0) {
        const char *error = strerror(errno);
        va_list arguments;
        va_start(arguments, action);
        dprintf(2, "cannot ");
        vdprintf(2, action, arguments);
        dprintf(2, ": %s\n", error);
        va_end(arguments);
        _exit(1);
    }
    return (int)result;
}

char *text(const char *format, ...) {
    static char texts[TEXTS][TEXT_BYTES];
    static unsigned next;
    char *result = texts[next++ % TEXTS];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(result, TEXT_BYTES, format, arguments);
    va_end(arguments);
    return result;
}

bool read_all(int fd, void *bytes, size_t length) {
    for (size_t done = 0; done < length;) {
        ssize_t n = read(fd, (char *)bytes + done, length - done);
        if (n <= 0) {
            errno = n == 0 ? ECONNRESET : errno;
            return false;
        }
        done += n;
    }
    return true;
}

bool write_all(int fd, const void *bytes, size_t length) {
    for (size_t done = 0; done < length;) {
        ssize_t n = write(fd, (const char *)bytes + done, length - done);
        if (n < 0) {
            return false;
        }
        done += n;
    }
    return true;
}

int read_file(const char *path, char *content, size_t size) {
    content[0] = 0;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return -1;
    }
    ssize_t n = read(fd, content, size - 1);
    content[n < 0 ? 0 : n] = 0;
    close(fd);
    return (int)n;
}

int write_file(const char *path, const char *content) {
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0) {
        return -1;
    }
    bool written = write_all(fd, content, strlen(content));
    close(fd);
    return written ? 0 : -1;
}

int new_socket(const char *path, int type, struct sockaddr_un *address) {
    errno = ENAMETOOLONG;
    must(strlen(path) < sizeof address->sun_path ? 0 : -1, "use the socket %s", path);
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    strcpy(address->sun_path, path);
    return must(socket(AF_UNIX, type | SOCK_CLOEXEC, 0), "create a socket");
}

int connect_to(const char *path) {
    struct sockaddr_un address;
    int fd = new_socket(path, SOCK_STREAM, &address);
    must(connect(fd, &address, sizeof address), "connect to %s", path);
    return fd;
}

int listen_at(const char *path) {
    struct sockaddr_un address;
    int fd = new_socket(path, SOCK_STREAM, &address);
    must(bind(fd, &address, sizeof address), "create %s", path);
    must(listen(fd, 4), "listen at %s", path);
    return fd;
}

void become_helper(const char *name, int first, int second) {
    int low = first < second ? first : second;
    int high = first < second ? second : first;
    must(chdir("/") | setgroups(0, NULL), "drop the groups of %s", name);
    must(setgid(HELPER_USER), "change the group of %s", name);
    must(setuid(HELPER_USER), "change the user of %s", name);
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    prctl(PR_SET_NAME, name);
    syscall(SYS_close_range, 0, low - 1, 0);
    syscall(SYS_close_range, low + 1, high - 1, 0);
    syscall(SYS_close_range, high + 1, ~0U, 0);
}
