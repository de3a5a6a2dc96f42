/*
 * The remote end of scp's original protocol. Each record is a line: T (times of the next entry), C (a file, followed by its
 * content), D (enter a directory) or E (leave it). The receiver confirms each with a zero byte, or sends 1 and a message.
 */
#define _GNU_SOURCE
#include "internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { LINE_BYTES = 1024, MAX_DEPTH = 256, WARNING = 1, FATAL = 2 };

static bool recursive;
static bool preserving;
static bool failed;
static char buffer[128 << 10];

/* Reports an error, after which the copy continues with the next entry. */
static void report(const char *path, int error) {
    failed = true;
    dprintf(1, "%cscp: %.*s: %s\n", WARNING, (int)strcspn(path, "\n"), path, strerror(error));
}

static _Noreturn void give_up(const char *why) {
    dprintf(1, "%cscp: %s\n", FATAL, why);
    exit(1);
}

static void confirm(void) {
    if (!write_fully(1, "", 1)) {
        exit(1);
    }
}

static bool read_line(char line[LINE_BYTES]) {
    if (fgets(line, LINE_BYTES, stdin) == NULL) {
        return false;
    }
    char *end = strchr(line, '\n');
    if (end == NULL) {
        give_up("a record is too long or incomplete");
    }
    *end = 0;
    return true;
}

static bool is_confirmed(void) {
    char line[LINE_BYTES];
    int response = getchar();
    if (response != 0 && (response != WARNING || !read_line(line))) {
        exit(1);
    }
    failed = failed || response != 0;
    return response == 0;
}

static size_t next_piece(long long left) {
    return left < (long long)sizeof buffer ? (size_t)left : sizeof buffer;
}

static bool announce(char type, const char *path, const struct stat *status) {
    if (preserving) {
        dprintf(1, "T%lld 0 %lld 0\n", status->st_mtime < 0 ? 0 : (long long)status->st_mtime,
                status->st_atime < 0 ? 0 : (long long)status->st_atime);
        if (!is_confirmed()) {
            return false;
        }
    }
    dprintf(1, "%c%04o %lld %s\n", type, status->st_mode & ALLPERMS, type == 'C' ? (long long)status->st_size : 0, basename(path));
    return is_confirmed();
}

/* The announced number of bytes is sent even if the file shrinks. */
static void send_content(const char *path, int fd, long long size) {
    int error = 0;
    for (long long left = size; left > 0; left -= (long long)next_piece(left)) {
        errno = EIO;
        if (error != 0 || !read_fully(fd, buffer, next_piece(left))) {
            error = error != 0 ? error : errno;
            memset(buffer, 0, sizeof buffer);
        }
        if (!write_fully(1, buffer, next_piece(left))) {
            exit(1);
        }
    }
    if (error != 0) {
        report(path, error);
    } else {
        confirm();
    }
    is_confirmed();
}

static void send_entry(const char *path);

static void send_directory(const char *path, const struct stat *status) {
    DIR *directory = opendir(path);
    if (directory == NULL) {
        report(path, errno);
        return;
    }
    if (announce('D', path, status)) {
        for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
            char *child;
            if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0) {
                continue;
            }
            if (asprintf(&child, "%s/%s", path, entry->d_name) < 0) {
                give_up("out of memory");
            }
            send_entry(child);
            free(child);
        }
        dprintf(1, "E\n");
        is_confirmed();
    }
    closedir(directory);
}

static void send_entry(const char *path) {
    struct stat status;
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    if (fd < 0 || fstat(fd, &status) < 0) {
        report(path, errno);
    } else if (strchr(basename(path), '\n') != NULL) {
        report(path, EILSEQ);
    } else if (S_ISDIR(status.st_mode) && recursive) {
        send_directory(path, &status);
    } else if (!S_ISREG(status.st_mode)) {
        report(path, S_ISDIR(status.st_mode) ? EISDIR : ENOTSUP);
    } else if (announce('C', path, &status)) {
        send_content(path, fd, status.st_size);
    }
    if (fd >= 0) {
        close(fd);
    }
}

/* `times` is NULL unless the sender has sent them. */
static void receive_file(const char *path, mode_t mode, long long size, const struct timespec *times) {
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOCTTY, mode);
    if (fd < 0) {
        report(path, errno);
        return;
    }
    confirm();
    int error = 0;
    for (long long left = size; left > 0; left -= (long long)next_piece(left)) {
        if (fread(buffer, next_piece(left), 1, stdin) != 1) {
            exit(1);
        }
        if (error == 0 && !write_fully(fd, buffer, next_piece(left))) {
            error = errno;
        }
    }
    is_confirmed();
    if (error == 0 && ((preserving && fchmod(fd, mode) < 0) || (times != NULL && futimens(fd, times) < 0))) {
        error = errno;
    }
    if (close(fd) < 0 && error == 0) {
        error = errno;
    }
    if (error != 0) {
        report(path, error);
    } else {
        confirm();
    }
}

static bool is_directory(const char *path) {
    struct stat status;
    return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

static void receive_entries(const char *target, int depth);

/* A new directory stays writable until its entries have arrived. */
static void receive_directory(const char *path, mode_t mode, const struct timespec *times, int depth) {
    bool created = mkdir(path, mode | S_IRWXU) == 0;
    int error = errno;
    if (!created && !is_directory(path)) {
        report(path, error == EEXIST ? ENOTDIR : error);
        return;
    }
    receive_entries(path, depth + 1);
    mode_t mask = umask(0);
    umask(mask);
    if (((created || preserving) && chmod(path, preserving ? mode : mode & ~mask) < 0)
        || (times != NULL && utimensat(AT_FDCWD, path, times, 0) < 0)) {
        report(path, errno);
    } else {
        confirm();
    }
}

static void receive_entry(const char *target, const char *line, const struct timespec *times, int depth) {
    unsigned int mode;
    long long size;
    int end = 0;
    if ((*line != 'C' && *line != 'D') || strspn(line + 1, "01234567") != 4
        || sscanf(line + 1, "%o %18lld%n", &mode, &size, &end) != 2 || size < 0 || line[1 + end] != ' ') {
        give_up("a record is malformed");
    }
    const char *name = line + 2 + end;
    if (*name == 0 || strchr(name, '/') != NULL || strcmp(name, "..") == 0) {
        give_up("a file name would leave the target directory");
    }
    if (*line == 'D' && (!recursive || depth == MAX_DEPTH)) {
        give_up("a directory needs -r, and can be nested at most 256 levels deep");
    }
    char *path;
    if ((is_directory(target) ? asprintf(&path, "%s/%s", target, name) : asprintf(&path, "%s", target)) < 0) {
        give_up("out of memory");
    }
    if (*line == 'D') {
        receive_directory(path, mode, times, depth);
    } else {
        receive_file(path, mode, size, times);
    }
    free(path);
}

/* Returns at an E record, which the caller confirms, or at the end of the input. */
static void receive_entries(const char *target, int depth) {
    char line[LINE_BYTES];
    struct timespec times[2] = {0};
    bool timed = false;
    confirm();
    while (read_line(line)) {
        if (*line == 'E') {
            return;
        } else if (*line == FATAL) {
            exit(1);
        } else if (*line == WARNING) {
            failed = true;
        } else if (sscanf(line, "T%18ld %*d %18ld", &times[1].tv_sec, &times[0].tv_sec) == 2) {
            timed = true;
            confirm();
        } else {
            receive_entry(target, line, timed ? times : NULL, depth);
            timed = false;
        }
    }
    if (depth > 0) {
        exit(1);
    }
}

/* The client expects a shell to expand its paths. Returns them, each ending with a NUL. Without a shell, the text is one path. */
static FILE *expand(const char *text) {
    int ends[2];
    char *script;
    pid_t shell = asprintf(&script, "printf '%%s\\0' %s", text) < 0 || pipe2(ends, O_CLOEXEC) < 0 ? -1 : fork();
    if (shell < 0) {
        give_up("cannot start a process");
    }
    if (shell == 0) {
        dup2(ends[1], 1);
        dup2(open("/dev/null", O_RDONLY), 0);
        execl("/bin/sh", "sh", "-c", script, (char *)NULL);
        _exit(!write_fully(1, text, strlen(text) + 1));
    }
    free(script);
    close(ends[1]);
    return fdopen(ends[0], "r");
}

static void send_all(FILE *paths) {
    char *path = NULL;
    size_t capacity = 0;
    if (!is_confirmed()) {
        return;
    }
    while (getdelim(&path, &capacity, 0, paths) > 0) {
        for (size_t end = strlen(path); end > 1 && path[end - 1] == '/'; end--) {
            path[end - 1] = 0;
        }
        send_entry(path);
    }
    free(path);
}

static void receive_all(FILE *paths, bool needs_directory) {
    char *target = NULL;
    size_t capacity = 0;
    if (getdelim(&target, &capacity, 0, paths) <= 0 || getc(paths) != EOF) {
        give_up("the target must be exactly one path. Quote it for the guest's shell");
    }
    if (needs_directory && !is_directory(target)) {
        report(target, ENOTDIR);
    } else {
        receive_entries(target, 0);
    }
    free(target);
}

int scp_serve(const char *command) {
    if (strncmp(command, "scp ", 4) != 0) {
        return -1;
    }
    bool has[UCHAR_MAX + 1] = {false};
    const char *rest = command + 4;
    for (size_t n; *rest == '-' && (n = strspn(rest + 1, "dfpqrtv")) > 0 && rest[1 + n] == ' '; rest += n + 2) {
        for (size_t i = 1; i <= n; i++) {
            has[(unsigned char)rest[i]] = true;
        }
    }
    if (has['t'] == has['f']) {
        return -1;
    }
    recursive = has['r'];
    preserving = has['p'];
    FILE *paths = expand(strncmp(rest, "-- ", 3) == 0 ? rest + 3 : rest);
    if (paths == NULL) {
        give_up("out of memory");
    }
    if (has['t']) {
        receive_all(paths, has['d']);
    } else {
        send_all(paths);
    }
    fclose(paths);
    int status;
    return failed || wait(&status) < 0 || status != 0;
}
