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
    /* The connection must not take the place of a closed standard stream. */
    return fcntl(0, F_GETFD) >= 0 && fcntl(1, F_GETFD) >= 0 && fcntl(2, F_GETFD) >= 0;
}

int main(int count, char **arguments) {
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
    arguments[0] = plain;
    execv(plain, arguments);
    fprintf(stderr, "stardust: cannot run %s: %m. Install Stardust again\n", plain);
    return 1;
}
