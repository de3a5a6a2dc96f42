/*
 * Finds the resident JVM. Its socket is named after everything that a JVM inherits and cannot change for one command, so that
 * a command never runs with the rights, the network or the locale of another caller.
 */
#define _GNU_SOURCE
#include "launcher.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})

static uint64_t hash = 0xcbf29ce484222325; /* FNV-1a */

static void add(const void *bytes, size_t length) {
    for (size_t i = 0; i < length; i++) {
        hash = (hash ^ ((const uint8_t *)bytes)[i]) * 0x100000001b3;
    }
}

static void add_text(const char *text) {
    add(text, strlen(text) + 1);
}

static void add_lines(const char *path, const char *const *prefixes) {
    FILE *in = fopen(path, "re");
    if (in == NULL) {
        return;
    }
    char *line = NULL;
    for (size_t size = 0; getline(&line, &size, in) > 0;) {
        for (const char *const *prefix = prefixes; *prefix != NULL; prefix++) {
            if (strncmp(line, *prefix, strlen(*prefix)) == 0) {
                add_text(line);
            }
        }
    }
    free(line);
    fclose(in);
}

static void add_inodes(const char *const *paths) {
    for (; *paths != NULL; paths++) {
        struct stat status;
        if (stat(*paths, &status) == 0) {
            add(&status.st_dev, sizeof status.st_dev);
            add(&status.st_ino, sizeof status.st_ino);
        }
    }
}

static void add_variables(const char *const *names) {
    for (; *names != NULL; names++) {
        add_text(getenv(*names) == NULL ? "\n" : getenv(*names));
    }
}

static bool place_below(const char *parent, struct sockaddr_un *address) {
    char directory[PATH_MAX];
    struct stat status;
    /* After `su`, the variable may name the directory of another user, who could replace ours. */
    if (parent == NULL || *parent != '/' || stat(parent, &status) < 0 || (status.st_uid != 0 && status.st_uid != geteuid())
        || ((status.st_mode & 022) != 0 && (status.st_mode & S_ISVTX) == 0)) {
        return false;
    }
    snprintf(directory, sizeof directory, "%s/.stardust-cli-%u", parent, geteuid());
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    int length = snprintf(address->sun_path, sizeof address->sun_path, "%s/%016" PRIx64, directory, hash);
    if (length >= (int)sizeof address->sun_path - 1) {
        return false;
    }
    mkdir(directory, 0700);
    return lstat(directory, &status) == 0 && status.st_uid == geteuid() && (status.st_mode & (S_IFMT | 0777)) == (S_IFDIR | 0700);
}

bool address_find(const char *program, struct sockaddr_un *address) {
    add_text(program);
    add_inodes(LIST(program, "/", "/etc/localtime"));
    add_inodes(LIST("/proc/self/ns/mnt", "/proc/self/ns/net", "/proc/self/ns/pid", "/proc/self/ns/user", "/proc/self/ns/uts"));
    add_lines("/proc/self/status", LIST("Uid:", "Gid:", "Groups:", "CapEff:", "NoNewPrivs:", "Seccomp"));
    add_lines("/proc/self/attr/current", LIST(""));
    /* The end of a service or login session kills its cgroup, which must not end the commands of others. */
    add_lines("/proc/self/cgroup", LIST(""));
    add_variables(LIST("LANG", "LC_ALL", "LC_CTYPE", "LC_MESSAGES", "TZ"));
    add_variables(LIST("JAVA_HOME", "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"));
    return place_below(getenv("XDG_RUNTIME_DIR"), address) || place_below("/tmp", address);
}

int address_connect(const struct sockaddr_un *address, char secret[SECRET_BYTES]) {
    char path[PATH_MAX];
    struct ucred peer;
    snprintf(path, sizeof path, "%s.lock", address->sun_path);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    /* A blocking connect would wait forever once the backlog of a stuck JVM is full. */
    int connection = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    bool connected = read(file, secret, SECRET_BYTES) == SECRET_BYTES
        && connect(connection, (const struct sockaddr *)address, sizeof *address) == 0
        && getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) == 0 && peer.uid == geteuid()
        && fcntl(connection, F_SETFL, 0) == 0;
    return connected ? connection : -1;
}
