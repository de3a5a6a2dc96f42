/* Logs a user in, and starts the requested service or the user's shell. */
#define _GNU_SOURCE
#include "../users.h"
#include "internal.h"
#include "ssh.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

enum { USAGE = 2, NOT_FOUND = 127 };

bool read_fully(int fd, void *bytes, size_t length) {
    for (size_t done = 0; done < length;) {
        ssize_t n = read(fd, (char *)bytes + done, length - done);
        if (n == 0 || (n < 0 && errno != EINTR)) {
            return false;
        }
        done += n > 0 ? (size_t)n : 0;
    }
    return true;
}

bool write_fully(int fd, const void *bytes, size_t length) {
    for (size_t done = 0; done < length;) {
        ssize_t n = write(fd, (const char *)bytes + done, length - done);
        if (n < 0 && errno != EINTR) {
            return false;
        }
        done += n > 0 ? (size_t)n : 0;
    }
    return true;
}

bool report_ready(void) {
    return write_fully(1, "", 1);
}

static bool prepare_terminal(const struct user *user) {
    struct termios modes;
    if (tcgetattr(0, &modes) < 0) {
        return true;
    }
    modes.c_iflag |= IUTF8;
    tcsetattr(0, TCSANOW, &modes);
    const char *path = ttyname(0);
    if (path != NULL) {
        setenv("SSH_TTY", path, 1);
    }
    return user->uid == getuid() || fchown(0, user->uid, (gid_t)-1) == 0;
}

/* Small images often list a shell that they do not contain. */
static const char *shell_of(const struct user *user) {
    return user->shell != NULL && access(user->shell, X_OK) == 0 ? user->shell : "/bin/sh";
}

static bool log_in(const char *typed, struct user *user) {
    if (!user_find(typed, user)) {
        fprintf(stderr, "there is no user %s. Log in as root, or as a user from the guest's /etc/passwd\n", typed);
        return false;
    }
    if (!prepare_terminal(user) || !user_become(user) || (chdir(user->home) < 0 && chdir("/") < 0)) {
        fprintf(stderr, "cannot log in as %s: %m\n", typed);
        return false;
    }
    char name[LOGIN_NAME_MAX];
    name_of_id("/etc/passwd", user->uid, name, sizeof name);
    setenv("USER", name, 1);
    setenv("LOGNAME", name, 1);
    setenv("HOME", user->home, 1);
    setenv("SHELL", shell_of(user), 1);
    /* Programs detect a remote login by these variables. For example, bash then reads .bashrc before a command. */
    setenv("SSH_CLIENT", "127.0.0.1 0 22", 1);
    setenv("SSH_CONNECTION", "127.0.0.1 0 127.0.0.1 22", 1);
    return true;
}

/* Without a command, the shell is a login shell. */
static int run_shell(const char *shell, const char *command) {
    char name[NAME_MAX + 2];
    snprintf(name, sizeof name, "%s%s", command == NULL ? "-" : "", basename(shell));
    if (command == NULL) {
        execl(shell, name, (char *)NULL);
    } else {
        execl(shell, name, "-c", command, (char *)NULL);
    }
    fprintf(stderr, "stardust: cannot start %s: %m. Use 'stardust exec' in a guest without a shell\n", shell);
    return NOT_FOUND;
}

static int hold(void) {
    char ignored;
    return report_ready() && read(0, &ignored, 1) >= 0 ? 0 : 1;
}

int ssh_command(const char *service, const char *typed_user, int count, char **arguments) {
    static struct user user;
    if (!log_in(typed_user, &user)) {
        return 1;
    }
    if (strcmp(service, "hold") == 0 && count == 0) {
        return hold();
    }
    if (strcmp(service, "tunnel") == 0 && count == 0) {
        return tunnel_serve();
    }
    if (strcmp(service, "sftp") == 0 && count == 0) {
        return sftp_serve();
    }
    if (strcmp(service, "shell") == 0 && count <= 1) {
        int code = count == 0 ? -1 : scp_serve(arguments[0]);
        return code >= 0 ? code : run_shell(shell_of(&user), arguments[0]);
    }
    if (strcmp(service, "connect") == 0 && (count == 1 || count == 2)) {
        return count == 1 ? forward_to_socket(arguments[0]) : forward_to_port(arguments[0], arguments[1]);
    }
    fprintf(stderr, "usage: stardust-agent --ssh hold|sftp|shell|connect|tunnel USER [ARGUMENT...]\n");
    return USAGE;
}
