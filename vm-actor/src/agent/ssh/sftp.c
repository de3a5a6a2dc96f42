/* Serves version 3 of SFTP, with the extensions that OpenSSH's clients and sshfs use. Requests run one at a time. */
#define _GNU_SOURCE
#include "../users.h"
#include "internal.h"
#include "listing.h"
#include "packet.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { VERSION = 3, MAX_HANDLES = 512 };

/* Requests. */
enum {
    Q_INIT = 1,
    Q_OPEN = 3,
    Q_CLOSE,
    Q_READ,
    Q_WRITE,
    Q_LSTAT,
    Q_FSTAT,
    Q_SETSTAT,
    Q_FSETSTAT,
    Q_OPENDIR,
    Q_READDIR,
    Q_REMOVE,
    Q_MKDIR,
    Q_RMDIR,
    Q_REALPATH,
    Q_STAT,
    Q_RENAME,
    Q_READLINK,
    Q_SYMLINK,
    Q_EXTENDED = 200,
};

/* Responses. */
enum { R_VERSION = 2, R_STATUS = 101, R_HANDLE, R_DATA, R_NAME, R_ATTRIBUTES, R_EXTENDED = 201 };

enum { STATUS_OK, STATUS_END, STATUS_NO_FILE, STATUS_DENIED, STATUS_FAILURE, STATUS_BAD_MESSAGE, STATUS_UNSUPPORTED = 8 };

enum { OPEN_READ = 1, OPEN_WRITE = 2, OPEN_APPEND = 4, OPEN_CREATE = 8, OPEN_TRUNCATE = 16, OPEN_EXCLUSIVE = 32 };

struct handle {
    bool used;
    int fd;
    DIR *directory; /* owns fd, if set */
};

/* The fields of a request. Only those in its format are set. */
struct request {
    uint32_t id;
    const char *path;
    const char *second_path;
    struct handle *handle;
    uint64_t offset;
    uint32_t number;
    const uint8_t *data;
    size_t length;
    struct attributes attributes;
};

static struct handle handles[MAX_HANDLES];

static void respond_status(const struct request *request, uint32_t status, const char *text) {
    response_begin(R_STATUS, request->id);
    put_number(status, 4);
    put_text(text);
    put_text("en");
}

/* Responds with the outcome of a system call: errno if the result is negative. */
static void respond(const struct request *request, long result) {
    int error = result < 0 ? errno : 0;
    uint32_t status = error == 0                                             ? STATUS_OK
                      : error == ENOENT || error == ENOTDIR || error == ELOOP ? STATUS_NO_FILE
                      : error == EACCES || error == EPERM || error == EROFS   ? STATUS_DENIED
                                                                              : STATUS_FAILURE;
    respond_status(request, status, strerror(error));
}

static void respond_name(const struct request *request, const char *name) {
    if (name == NULL) {
        respond(request, -1);
        return;
    }
    response_begin(R_NAME, request->id);
    put_number(1, 4);
    put_text(name);
    put_text(name);
    put_attributes(NULL);
}

static void respond_attributes(const struct request *request, int fd, const char *path, int flags) {
    struct stat status;
    if (fstatat(fd, path, &status, flags) < 0) {
        respond(request, -1);
        return;
    }
    response_begin(R_ATTRIBUTES, request->id);
    put_attributes(&status);
}

static void open_handle(const struct request *request, int flags, mode_t mode) {
    uint32_t index = 0;
    while (index < MAX_HANDLES && handles[index].used) {
        index++;
    }
    errno = EMFILE;
    int fd = index < MAX_HANDLES ? open(request->path, flags | O_NOCTTY, mode) : -1;
    DIR *directory = fd >= 0 && (flags & O_DIRECTORY) ? fdopendir(fd) : NULL;
    if (fd < 0) {
        respond(request, -1);
        return;
    }
    handles[index] = (struct handle){.used = true, .fd = fd, .directory = directory};
    response_begin(R_HANDLE, request->id);
    put_bytes(&index, sizeof index);
}

static mode_t mode_or(const struct request *request, mode_t otherwise) {
    return request->attributes.present & HAS_MODE ? request->attributes.mode : otherwise;
}

static void on_open(const struct request *request) {
    uint32_t wanted = request->number;
    int flags = !(wanted & OPEN_WRITE) ? O_RDONLY : wanted & OPEN_READ ? O_RDWR : O_WRONLY;
    flags |= (wanted & OPEN_APPEND ? O_APPEND : 0) | (wanted & OPEN_CREATE ? O_CREAT : 0)
             | (wanted & OPEN_TRUNCATE ? O_TRUNC : 0) | (wanted & OPEN_EXCLUSIVE ? O_EXCL : 0);
    open_handle(request, flags, mode_or(request, 0666));
}

static void on_opendir(const struct request *request) {
    open_handle(request, O_RDONLY | O_DIRECTORY, 0);
}

static void on_close(const struct request *request) {
    struct handle *handle = request->handle;
    handle->used = false;
    respond(request, handle->directory != NULL ? closedir(handle->directory) : close(handle->fd));
}

static void on_read(const struct request *request) {
    static uint8_t data[DATA_BYTES];
    size_t wanted = request->number < sizeof data ? request->number : sizeof data;
    ssize_t n = pread(request->handle->fd, data, wanted, (off_t)request->offset);
    if (n < 0) {
        respond(request, -1);
    } else if (n == 0 && wanted > 0) {
        respond_status(request, STATUS_END, "End of file");
    } else {
        response_begin(R_DATA, request->id);
        put_bytes(data, (size_t)n);
    }
}

static void on_write(const struct request *request) {
    int fd = request->handle->fd;
    bool placed = lseek(fd, (off_t)request->offset, SEEK_SET) >= 0 || errno == ESPIPE;
    respond(request, placed && write_fully(fd, request->data, request->length) ? 0 : -1);
}

static void on_readdir(const struct request *request) {
    errno = ENOTDIR;
    int count = request->handle->directory == NULL ? -1 : listing_read(request->handle->directory);
    if (count < 0) {
        respond(request, -1);
    } else if (count == 0) {
        respond_status(request, STATUS_END, "End of directory");
    } else {
        response_begin(R_NAME, request->id);
        listing_put();
    }
}

static void on_stat(const struct request *request) {
    respond_attributes(request, AT_FDCWD, request->path, 0);
}

static void on_lstat(const struct request *request) {
    respond_attributes(request, AT_FDCWD, request->path, AT_SYMLINK_NOFOLLOW);
}

static void on_fstat(const struct request *request) {
    respond_attributes(request, request->handle->fd, "", AT_EMPTY_PATH);
}

/* The mode follows the owner, because a new owner clears the set-user-id bit. */
static void set_attributes(const struct request *request, int flags) {
    const struct attributes *new = &request->attributes;
    const char *path = request->path;
    errno = EINVAL;
    bool failed = (new->present & HAS_SIZE && (flags != 0 || truncate(path, (off_t) new->size) < 0))
                  || (new->present & HAS_OWNER && fchownat(AT_FDCWD, path, new->uid, new->gid, flags) < 0)
                  || (new->present & HAS_MODE && fchmodat(AT_FDCWD, path, new->mode, flags) < 0)
                  || (new->present & HAS_TIMES && utimensat(AT_FDCWD, path, new->times, flags) < 0);
    respond(request, failed ? -1 : 0);
}

static void on_setstat(const struct request *request) {
    set_attributes(request, 0);
}

static void on_lsetstat(const struct request *request) {
    set_attributes(request, AT_SYMLINK_NOFOLLOW);
}

static void on_fsetstat(const struct request *request) {
    const struct attributes *new = &request->attributes;
    int fd = request->handle->fd;
    bool failed = (new->present & HAS_SIZE && ftruncate(fd, (off_t) new->size) < 0)
                  || (new->present & HAS_OWNER && fchown(fd, new->uid, new->gid) < 0)
                  || (new->present & HAS_MODE && fchmod(fd, new->mode) < 0)
                  || (new->present & HAS_TIMES && futimens(fd, new->times) < 0);
    respond(request, failed ? -1 : 0);
}

static void on_remove(const struct request *request) {
    respond(request, unlink(request->path));
}

static void on_mkdir(const struct request *request) {
    respond(request, mkdir(request->path, mode_or(request, 0777)));
}

static void on_rmdir(const struct request *request) {
    respond(request, rmdir(request->path));
}

/* The last component need not exist, because clients resolve the target of an upload before they create it. */
static void respond_resolved(const struct request *request, const char *path) {
    char resolved[PATH_MAX + NAME_MAX + 1];
    char parent[PATH_MAX];
    if (realpath(*path == 0 ? "." : path, resolved) != NULL) {
        respond_name(request, resolved);
        return;
    }
    if (errno != ENOENT || (size_t)snprintf(parent, sizeof parent, "%s%s", *path == '/' ? "" : "./", path) >= sizeof parent) {
        respond(request, -1);
        return;
    }
    for (size_t end = strlen(parent); end > 1 && parent[end - 1] == '/'; end--) {
        parent[end - 1] = 0;
    }
    char *name = strrchr(parent, '/');
    *name++ = 0;
    if (realpath(*parent == 0 ? "/" : parent, resolved) == NULL) {
        respond(request, -1);
        return;
    }
    size_t length = strcmp(resolved, "/") == 0 ? 0 : strlen(resolved);
    snprintf(resolved + length, sizeof resolved - length, "/%s", name);
    respond_name(request, resolved);
}

static void on_realpath(const struct request *request) {
    respond_resolved(request, request->path);
}

/* Like realpath, but the path may start with ~ or ~USER. */
static void on_expand_path(const struct request *request) {
    const char *path = request->path;
    if (*path != '~') {
        respond_resolved(request, path);
        return;
    }
    size_t end = strcspn(path, "/");
    char *name = strndup(path + 1, end - 1);
    char *expanded = NULL;
    struct user user = {0};
    if (name == NULL || (end > 1 && !user_find(name, &user))) {
        respond_status(request, STATUS_NO_FILE, "No such user");
    } else if (asprintf(&expanded, "%s%s", end > 1 ? user.home : ".", path + end) < 0) {
        respond(request, -1);
    } else {
        respond_resolved(request, expanded);
        free(expanded);
    }
    user_free(&user);
    free(name);
}

/* This version of the protocol never replaces the target. Some file systems lack RENAME_NOREPLACE. */
static void on_rename(const struct request *request) {
    int result = renameat2(AT_FDCWD, request->path, AT_FDCWD, request->second_path, RENAME_NOREPLACE);
    if (result < 0 && errno == EINVAL && lstat(request->second_path, &(struct stat){0}) < 0) {
        result = rename(request->path, request->second_path);
    }
    respond(request, result);
}

static void on_posix_rename(const struct request *request) {
    respond(request, rename(request->path, request->second_path));
}

static void on_readlink(const struct request *request) {
    char target[PATH_MAX + 1] = "";
    respond_name(request, readlink(request->path, target, PATH_MAX) < 0 ? NULL : target);
}

/* Clients follow OpenSSH, which sends the target first, and not the specification. */
static void on_symlink(const struct request *request) {
    respond(request, symlink(request->path, request->second_path));
}

static void on_hardlink(const struct request *request) {
    respond(request, link(request->path, request->second_path));
}

static void on_fsync(const struct request *request) {
    respond(request, fsync(request->handle->fd));
}

static void respond_numbers(const struct request *request, const uint64_t *numbers, size_t count) {
    response_begin(R_EXTENDED, request->id);
    for (size_t i = 0; i < count; i++) {
        put_number(numbers[i], 8);
    }
}

static void on_statvfs(const struct request *request) {
    struct statvfs fs;
    if (statvfs(request->path, &fs) < 0) {
        respond(request, -1);
        return;
    }
    const uint64_t numbers[] = {fs.f_bsize, fs.f_frsize, fs.f_blocks, fs.f_bfree, fs.f_bavail, fs.f_files, fs.f_ffree,
                                fs.f_favail, fs.f_fsid, fs.f_flag & (ST_RDONLY | ST_NOSUID), fs.f_namemax};
    respond_numbers(request, numbers, sizeof numbers / sizeof *numbers);
}

static void on_limits(const struct request *request) {
    const uint64_t numbers[] = {PACKET_BYTES, DATA_BYTES, DATA_BYTES, MAX_HANDLES};
    respond_numbers(request, numbers, sizeof numbers / sizeof *numbers);
}

/* A format lists the fields: path, second path, handle, offset, number, data and attributes. */
static const struct operation {
    uint8_t type;
    const char *format;
    void (*run)(const struct request *);
    const char *extension;
    const char *version;
} operations[] = {
    {Q_OPEN, "pna", on_open, NULL, NULL},
    {Q_CLOSE, "h", on_close, NULL, NULL},
    {Q_READ, "hon", on_read, NULL, NULL},
    {Q_WRITE, "hod", on_write, NULL, NULL},
    {Q_LSTAT, "p", on_lstat, NULL, NULL},
    {Q_FSTAT, "h", on_fstat, NULL, NULL},
    {Q_SETSTAT, "pa", on_setstat, NULL, NULL},
    {Q_FSETSTAT, "ha", on_fsetstat, NULL, NULL},
    {Q_OPENDIR, "p", on_opendir, NULL, NULL},
    {Q_READDIR, "h", on_readdir, NULL, NULL},
    {Q_REMOVE, "p", on_remove, NULL, NULL},
    {Q_MKDIR, "pa", on_mkdir, NULL, NULL},
    {Q_RMDIR, "p", on_rmdir, NULL, NULL},
    {Q_REALPATH, "p", on_realpath, NULL, NULL},
    {Q_STAT, "p", on_stat, NULL, NULL},
    {Q_RENAME, "ps", on_rename, NULL, NULL},
    {Q_READLINK, "p", on_readlink, NULL, NULL},
    {Q_SYMLINK, "ps", on_symlink, NULL, NULL},
    {Q_EXTENDED, "ps", on_posix_rename, "posix-rename@openssh.com", "1"},
    {Q_EXTENDED, "p", on_statvfs, "statvfs@openssh.com", "2"},
    {Q_EXTENDED, "ps", on_hardlink, "hardlink@openssh.com", "1"},
    {Q_EXTENDED, "h", on_fsync, "fsync@openssh.com", "1"},
    {Q_EXTENDED, "pa", on_lsetstat, "lsetstat@openssh.com", "1"},
    {Q_EXTENDED, "", on_limits, "limits@openssh.com", "1"},
    {Q_EXTENDED, "p", on_expand_path, "expand-path@openssh.com", "1"},
    {0},
};

static struct handle *take_handle(void) {
    size_t length;
    const uint8_t *bytes = take_bytes(&length);
    uint32_t index = MAX_HANDLES;
    if (length == sizeof index) {
        memcpy(&index, bytes, sizeof index);
    }
    return index < MAX_HANDLES && handles[index].used ? &handles[index] : NULL;
}

static void take_field(char kind, struct request *request) {
    switch (kind) {
    case 'p':
        request->path = take_text();
        break;
    case 's':
        request->second_path = take_text();
        break;
    case 'h':
        request->handle = take_handle();
        break;
    case 'o':
        request->offset = take_number(8);
        break;
    case 'n':
        request->number = (uint32_t)take_number(4);
        break;
    case 'd':
        request->data = take_bytes(&request->length);
        break;
    default:
        request->attributes = take_attributes();
        break;
    }
}

static void greet(void) {
    response_begin(R_VERSION, VERSION);
    for (const struct operation *each = operations; each->run != NULL; each++) {
        if (each->extension != NULL) {
            put_text(each->extension);
            put_text(each->version);
        }
    }
}

static void serve_request(uint8_t type) {
    struct request request = {.id = (uint32_t)take_number(4)};
    const char *extension = type == Q_EXTENDED ? take_text() : NULL;
    const struct operation *found = operations;
    while (found->run != NULL && (found->type != type || (extension != NULL && strcmp(found->extension, extension) != 0))) {
        found++;
    }
    if (found->run == NULL) {
        respond_status(&request, STATUS_UNSUPPORTED, "Unsupported request");
        return;
    }
    for (const char *kind = found->format; *kind != 0; kind++) {
        take_field(*kind, &request);
    }
    if (!request_is_valid()) {
        respond_status(&request, STATUS_BAD_MESSAGE, "Malformed request");
    } else if (found->format[0] == 'h' && request.handle == NULL) {
        respond_status(&request, STATUS_FAILURE, "Invalid handle");
    } else {
        found->run(&request);
    }
}

int sftp_serve(void) {
    uint8_t type;
    int more;
    while ((more = request_read(&type)) > 0) {
        if (type == Q_INIT) {
            greet();
        } else {
            serve_request(type);
        }
        if (!response_send()) {
            return 1;
        }
    }
    if (more < 0) {
        fprintf(stderr, "stardust: an SFTP packet is incomplete, empty or larger than %d bytes\n", PACKET_BYTES);
    }
    return more < 0;
}
