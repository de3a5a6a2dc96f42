/*
 * Makes the host's erofs mount of a layer the only cached copy of its files. A cached page belongs to one file at one offset,
 * so a container cannot map pages of the layer file. A DAX window, however, can map the files of the mount.
 */
#include "shim.h"

#include "../memory/replace.h"

#include <ftw.h>
#include <limits.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/loop.h>
#include <linux/openat2.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>

enum { PAGE_BYTES = 4096, DEADLINE_S = 30, MAX_DEPTH = 64 };

static struct window {
    const char *path;
    size_t max_files, next_file;
    int socket; /* -1 once it is finished */
    bool awaits_confirmation;
} windows[MAX_ITEMS];
static int window_count;

/* Has space for twice `file_limit` entries, because a layer can have millions of long paths. */
static struct file {
    char *path;
    off_t bytes;
    ino_t inode;
} *files;
static size_t file_count, file_limit = 1;

static void finish(struct window *window) {
    close(window->socket);
    window->socket = -1;
}

/* One VM that has exited or hangs must not keep the others from sharing. */
static void give_up_unless(bool succeeded, struct window *window) {
    if (!succeeded) {
        dprintf(STDERR_FILENO, "%s: %m\n", window->path);
        finish(window);
    }
}

static void connect_window(struct window *window, const char *layer) {
    struct sockaddr_un address;
    window->socket = new_socket(window->path, SOCK_SEQPACKET | SOCK_NONBLOCK, &address);
    give_up_unless(connect(window->socket, &address, sizeof address) == 0 && write_all(window->socket, layer, strlen(layer)), window);
}

/* Hard links become neighbours. */
static int largest_first(const void *first, const void *second) {
    const struct file *a = first, *b = second;
    return a->bytes != b->bytes ? (a->bytes < b->bytes ? 1 : -1) : (a->inode > b->inode) - (a->inode < b->inode);
}

/* Sorts the files, and keeps one name for each of the `file_limit` largest. */
static void keep_largest(void) {
    size_t kept = 0;
    qsort(files, file_count, sizeof *files, largest_first);
    for (size_t i = 0; i < file_count; i++) {
        if (kept < file_limit && (kept == 0 || files[i].inode != files[kept - 1].inode)) {
            files[kept++] = files[i];
        } else {
            free(files[i].path);
        }
    }
    file_count = kept;
}

static int add_file(const char *path, const struct stat *status, int type, struct FTW *position) {
    if (type == FTW_F && S_ISREG(status->st_mode) && status->st_size > 0 && strlen(path) < PATH_MAX) {
        if (file_count == 2 * file_limit) {
            keep_largest();
        }
        char *copy = strdup(path);
        must(copy == NULL ? -1 : 0, "allocate memory");
        files[file_count++] = (struct file){copy, status->st_size, status->st_ino};
    }
    /* Beyond its limit of open directories, nftw would copy whole directories into memory. */
    return type == FTW_D && position->level >= MAX_DEPTH ? FTW_SKIP_SUBTREE : FTW_CONTINUE;
}

/* Finds a file in its layer. Returns false unless it is stored in consecutive whole pages. */
static bool locate(int fd, off_t bytes, struct replacement *range) {
    union {
        struct fiemap map;
        char bytes[sizeof(struct fiemap) + sizeof(struct fiemap_extent)];
    } request = {.map = {.fm_length = bytes, .fm_extent_count = 1}};
    const struct fiemap_extent *extent = request.map.fm_extents;
    if (ioctl(fd, FS_IOC_FIEMAP, &request) < 0 || request.map.fm_mapped_extents != 1) {
        return false;
    }
    *range = (struct replacement){extent->fe_physical, bytes};
    return (extent->fe_flags & ~FIEMAP_EXTENT_LAST) == 0 && extent->fe_logical == 0 && extent->fe_length >= range->bytes &&
           extent->fe_physical % PAGE_BYTES == 0;
}

static bool send_file(int socket, int fd, struct replacement *range) {
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof fd)] = {0};
    struct msghdr message = {
        .msg_iov = &(struct iovec){range, sizeof *range}, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    struct cmsghdr *rights = CMSG_FIRSTHDR(&message);
    *rights = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(rights), &fd, sizeof fd);
    return sendmsg(socket, &message, 0) > 0;
}

static void send_next_file(struct window *window) {
    const struct file *file = &files[window->next_file];
    struct open_how how = {.flags = O_RDONLY | O_CLOEXEC, .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS};
    struct replacement range;
    int fd = syscall(SYS_openat2, AT_FDCWD, file->path, &how, sizeof how);
    if (fd < 0 || !locate(fd, file->bytes, &range) || send_file(window->socket, fd, &range)) {
        window->next_file++;
    } else {
        give_up_unless(errno == EAGAIN, window);
    }
    close(fd);
}

static void advance(struct window *window) {
    if (window->awaits_confirmation) {
        give_up_unless(read_all(window->socket, &(char){0}, 1), window);
        finish(window);
    } else if (window->next_file < window->max_files && window->next_file < file_count) {
        send_next_file(window);
    } else {
        window->awaits_confirmation = true;
        give_up_unless(shutdown(window->socket, SHUT_WR) == 0, window);
    }
}

static time_t now_s(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec;
}

/* Each window proceeds at its own pace, until the common deadline. */
static void serve_windows(void) {
    struct pollfd events[MAX_ITEMS];
    for (time_t deadline = now_s() + DEADLINE_S, left_s; (left_s = deadline - now_s()) > 0;) {
        bool unfinished = false;
        for (int i = 0; i < window_count; i++) {
            events[i] = (struct pollfd){.fd = windows[i].socket, .events = windows[i].awaits_confirmation ? POLLIN : POLLOUT};
            unfinished |= windows[i].socket >= 0;
        }
        if (!unfinished) {
            return;
        }
        must(poll(events, window_count, left_s * 1000), "wait for the VMs");
        for (int i = 0; i < window_count; i++) {
            if (events[i].revents != 0) {
                advance(&windows[i]);
            }
        }
    }
    for (int i = 0; i < window_count; i++) {
        errno = ETIMEDOUT;
        give_up_unless(windows[i].socket < 0, &windows[i]);
    }
}

/* The mount is attached nowhere. It shares its superblock with the containers, and lasts while a window maps one of its files. */
static void replace_in_windows(int loop, const char *layer) {
    must(fchdir(mounts_open_layer(loop)), "enter the layer");
    for (int i = 0; i < window_count; i++) {
        file_limit = windows[i].max_files > file_limit ? windows[i].max_files : file_limit;
    }
    files = calloc(file_limit, 2 * sizeof *files);
    must(files == NULL ? -1 : 0, "allocate memory");
    nftw(".", add_file, MAX_DEPTH + 1, FTW_PHYS | FTW_ACTIONRETVAL);
    keep_largest();
    must(setegid(REPLACING_GROUP), "change the group");
    for (int i = 0; i < window_count; i++) {
        connect_window(&windows[i], basename(layer));
    }
    serve_windows();
}

int share_layer(char **arguments) {
    const char *layer = *arguments++;
    for (; window_count < MAX_ITEMS && arguments[0] != NULL && arguments[1] != NULL; arguments += 2) {
        windows[window_count++] = (struct window){.path = arguments[0], .max_files = strtoul(arguments[1], NULL, 10)};
    }
    int file = must(open(layer, O_RDONLY | O_CLOEXEC), "open the layer %s", layer);
    int loop = loop_find(file, layer);
    if (loop < 0) {
        return 0; /* Its last container has exited meanwhile. */
    }
    if (ioctl(loop, LOOP_SET_DIRECT_IO, 1) < 0) {
        dprintf(STDERR_FILENO, "its file system has no direct I/O, so reads are also cached in the layer file: %m\n");
    }
    if (window_count > 0) {
        replace_in_windows(loop, layer);
    }
    return 0;
}
