/* Hands a command to the resident JVM, or else replaces this process with a plain JVM. */
#define _GNU_SOURCE
#include "launcher.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Tells a plain JVM where it should start a resident one. */
#define START_VARIABLE "STARDUST_RESIDENT_SOCKET"

static bool may_use_resident(void) {
    const char *setting = getenv("STARDUST_RESIDENT");
    if (setting != NULL && *setting != 0 && strcmp(setting, "on") != 0) {
        if (strcmp(setting, "off") == 0) {
            return false;
        }
        fprintf(stderr, "stardust: STARDUST_RESIDENT must be on or off, not '%s'\n", setting);
        exit(2);
    }
    return true;
}

/*
 * Keeps files and sockets from taking the place of a closed standard stream. Input is then empty, errors are discarded, and
 * writes to standard output still fail.
 */
static void fill_closed_streams(void) {
    for (int fd = 0; fd <= 2; fd++) {
        if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", fd == 2 ? O_WRONLY : O_RDONLY) != fd) {
            fprintf(stderr, "stardust: cannot open /dev/null for the closed descriptor %d: %m. Redirect it to a file\n", fd);
            exit(1);
        }
    }
}

/* A JVM does not start if its working directory has no name. Nothing can be created in /proc by mistake. */
static void leave_deleted_directory(void) {
    char directory[PATH_MAX];
    if (getcwd(directory, sizeof directory) == NULL && chdir("/proc") == 0) {
        setenv("STARDUST_DIRECTORY_DELETED", "1", 1);
    }
}

int main(int count, char **arguments) {
    fill_closed_streams();
    char program[PATH_MAX] = "";
    char *plain;
    if (count < 1 || readlink("/proc/self/exe", program, sizeof program - 1) < 0
        || asprintf(&plain, "%.*s/../libexec/stardust-jvm", (int)(strrchr(program, '/') - program), program) < 0) {
        fprintf(stderr, "stardust: cannot find the installation: %m. Mount /proc\n");
        return 1;
    }
    unsetenv(START_VARIABLE);
    struct sockaddr_un address;
    if (may_use_resident() && address_find(program, &address)) {
        char secret[SECRET_BYTES];
        int connection = address_connect(&address, secret);
        if (connection >= 0) {
            relay(connection, secret, arguments + 1);
        }
        setenv(START_VARIABLE, address.sun_path, 1);
    }
    leave_deleted_directory();
    arguments[0] = plain;
    execv(plain, arguments);
    fprintf(stderr, "stardust: cannot run %s: %m. Install Stardust again\n", plain);
    return 1;
}
