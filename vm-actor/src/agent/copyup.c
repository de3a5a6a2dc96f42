#define _GNU_SOURCE
#include "copyup.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

enum { MODES = 07777, PIECE_BYTES = 1 << 20 };

static void close_keeping_errno(int fd) {
    int error = errno;
    if (fd >= 0) {
        close(fd);
    }
    errno = error;
}

static bool copy_bytes(int from, int to) {
    ssize_t sent;
    do {
        sent = sendfile(to, from, NULL, PIECE_BYTES);
    } while (sent > 0);
    return sent == 0;
}

static bool copy_contents(int from, int to, const char *name, bool directory) {
    if (directory && mkdirat(to, name, 0700) < 0) {
        return false;
    }
    int source = openat(from, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    int target = source < 0 ? -1 : openat(to, name, O_CLOEXEC | (directory ? O_DIRECTORY : O_WRONLY | O_CREAT | O_EXCL), 0600);
    bool copied = target >= 0 && (directory ? copy_up(source, target) : copy_bytes(source, target));
    close_keeping_errno(source);
    close_keeping_errno(target);
    return copied;
}

static bool copy_link(int from, int to, const char *name) {
    static char target[PATH_MAX];
    ssize_t length = readlinkat(from, name, target, sizeof target - 1);
    if (length < 0) {
        return false;
    }
    target[length] = 0;
    return symlinkat(target, to, name) == 0;
}

static bool copy_entry(int from, int to, const char *name, const struct stat *status) {
    mode_t mode = status->st_mode;
    const struct timespec times[] = {status->st_atim, status->st_mtim};
    bool created = S_ISLNK(mode)                    ? copy_link(from, to, name)
                   : S_ISDIR(mode) || S_ISREG(mode) ? copy_contents(from, to, name, S_ISDIR(mode))
                                                    : mknodat(to, name, mode, status->st_rdev) == 0;
    /* The owner first: changing it clears the set-user-ID bit. */
    return created && fchownat(to, name, status->st_uid, status->st_gid, AT_SYMLINK_NOFOLLOW) == 0
           && (S_ISLNK(mode) || fchmodat(to, name, mode & MODES, 0) == 0) && utimensat(to, name, times, AT_SYMLINK_NOFOLLOW) == 0;
}

bool copy_up(int from, int to) {
    struct stat parent, status;
    int listed = openat(from, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *entries = listed < 0 || fstat(listed, &parent) < 0 ? NULL : fdopendir(listed);
    if (entries == NULL) {
        close_keeping_errno(listed);
        return false;
    }
    bool copied = true;
    struct dirent *entry;
    while (copied && (entry = readdir(entries)) != NULL) {
        const char *name = entry->d_name;
        if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0) {
            copied = fstatat(from, name, &status, AT_SYMLINK_NOFOLLOW) == 0
                     && ((S_ISDIR(status.st_mode) && status.st_dev != parent.st_dev) || copy_entry(from, to, name, &status));
        }
    }
    int error = errno;
    closedir(entries);
    errno = error;
    return copied;
}
