#define _GNU_SOURCE
#include "behind.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { NOT_EXECUTABLE = 126, NOT_FOUND = 127 };

/* Runs in the child. It needs its own session, because killing a command kills the command's whole session. */
static _Noreturn void become(char **command, int told) {
    setsid();
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    for (int i = 0; i < 3; i++) {
        dup2(null, i);
    }
    execvp(command[0], command);
    int error = errno;
    _exit(write(told, &error, sizeof error) < 0 ? NOT_EXECUTABLE : NOT_FOUND);
}

int start_behind(char **command) {
    int told[2]; /* The pipe closes without data if exec succeeds. */
    pid_t child = pipe2(told, O_CLOEXEC) == 0 ? fork() : -1;
    if (child == 0) {
        become(command, told[1]);
    }
    int error = child < 0 ? errno : 0;
    if (child > 0) {
        close(told[1]);
        if (read(told[0], &error, sizeof error) < 0) {
            error = errno;
        }
    }
    if (error == 0) {
        return 0;
    }
    fprintf(stderr, "cannot start %s: %s\n", command[0], strerror(error));
    return error == ENOENT ? NOT_FOUND : NOT_EXECUTABLE;
}
