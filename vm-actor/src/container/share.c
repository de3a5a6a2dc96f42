/*
 * Makes the host's erofs mount of a layer the only cached copy of its files. A cached page belongs to one file at one offset,
 * so a container cannot map pages of the layer file. A DAX window, however, can map the files of the mount.
 */
#include "shim.h"

#include "../memory/replace.h"

#include <ftw.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/loop.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

enum { PAGE_BYTES = 4096, PATIENCE_S = 10, OPEN_DIRECTORIES = 32 };

static struct window {
    const char *path;
    size_t max_files;
    int socket; /* -1 after a failure */
} windows[MAX_ITEMS];
static int window_count;

static struct file {
    char *path;
    off_t bytes;
    ino_t inode;
} *files;
static size_t file_count;

/* One VM that has exited or hangs must not keep the others from sharing. */
static void give_up_unless(bool succeeded, struct window *window) {
    if (!succeeded) {
        dprintf(STDERR_FILENO, "%s: %m\n", window->path);
        close(window->socket);
        window->socket = -1;
    }
}

static void connect_window(struct window *window, const char *layer) {
    struct sockaddr_un address;
    struct timeval patience = {.tv_sec = PATIENCE_S};
    window->socket = new_socket(window->path, SOCK_SEQPACKET, &address);
    setsockopt(window->socket, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    setsockopt(window->socket, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    give_up_unless(connect(window->socket, &address, sizeof address) == 0 && write_all(window->socket, layer, strlen(layer)), window);
}

static int add_file(const char *path, const struct stat *status, int type, struct FTW *position) {
    (void)position;
    if (type != FTW_F || !S_ISREG(status->st_mode) || status->st_size == 0) {
        return 0;
    }
    if ((file_count & (file_count - 1)) == 0) {
        files = reallocarray(files, 2 * file_count + 1, sizeof *files);
    }
    char *copy = strdup(path);
    must(files == NULL || copy == NULL ? -1 : 0, "allocate memory");
    files[file_count++] = (struct file){copy, status->st_size, status->st_ino};
    return 0;
}

/* Hard links become neighbours. */
static int largest_first(const void *first, const void *second) {
    const struct file *a = first, *b = second;
    return a->bytes != b->bytes ? (a->bytes < b->bytes ? 1 : -1) : (a->inode > b->inode) - (a->inode < b->inode);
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

/* Sends the file to each window that has fewer than its limit. Returns false if there is no such window. */
static bool offer(const struct file *file, size_t rank) {
    struct replacement range;
    bool wanted = false;
    int fd = open(file->path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    bool mappable = fd >= 0 && locate(fd, file->bytes, &range);
    for (struct window *window = windows; window < windows + window_count; window++) {
        if (window->socket >= 0 && rank < window->max_files) {
            wanted = true;
            give_up_unless(!mappable || send_file(window->socket, fd, &range), window);
        }
    }
    close(fd);
    return wanted;
}

/* The mount is attached nowhere. It shares its superblock with the containers, and lasts while a window maps one of its files. */
static void replace_in_windows(int loop, const char *layer) {
    must(fchdir(mounts_open_layer(loop)), "enter the layer");
    nftw(".", add_file, OPEN_DIRECTORIES, FTW_PHYS);
    qsort(files, file_count, sizeof *files, largest_first);
    must(setegid(REPLACING_GROUP), "change the group");
    for (int i = 0; i < window_count; i++) {
        connect_window(&windows[i], basename(layer));
    }
    for (size_t i = 0, rank = 0; i < file_count; i++) {
        bool repeated = i > 0 && files[i].inode == files[i - 1].inode;
        if (!repeated && !offer(&files[i], rank++)) {
            break;
        }
    }
    for (struct window *window = windows; window < windows + window_count; window++) {
        give_up_unless(window->socket < 0 || (shutdown(window->socket, SHUT_WR) == 0 && read_all(window->socket, &(char){0}, 1)), window);
    }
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
